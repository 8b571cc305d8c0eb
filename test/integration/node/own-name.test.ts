// Which name a node without `node-name` takes, on a machine that is called "host".
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { findOwnName } from "#node/own-name";
import { fileMayExist, loadConfiguration } from "#platform/config/index";

let base: string;

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), "stet-own-name-"));
});

afterEach(() => rmSync(base, { recursive: true }));

function loadBeside(files: readonly string[], flags = {}) {
  for (const file of files) {
    mkdirSync(dirname(join(base, file)), { recursive: true });
    writeFileSync(join(base, file), "");
  }
  return loadConfiguration({
    environment: { STET_BASE_DIR: base },
    flags,
    hostName: "host",
    findNodeName: (folder) => findOwnName(folder, "host"),
    hasFile: fileMayExist,
    readFile: () => "",
  }).configuration;
}

test.each([
  [["notes.access", "backups/one", "lost+found/log-store", ".snapshot/log-store"], "host"],
  [["old/log-store"], "old"],
  [["old/.cluster-marker"], "old"],
  [["old.access/node.crt"], "old"],
  [["a%20b/log-store"], "a b"],
  [["10.0.0.2/log-store"], "10.0.0.2"],
  [["old/log-store", "old.2/log-store", "old.3.removed/log-store", "old.nodes"], "old"],
  [["old/log-store", "host/log-store"], "host"],
])("beside %j, a node is called %s", (files, name) => {
  expect(loadBeside(files).node.nodeName).toBe(name);
});

test.each([
  [["a/log-store", "b/log-store"], '"a", "b"'],
  [["a/log-store", "a.2/log-store"], '"a", "a.2"'],
  [["a/log-store", "host/.cluster-marker"], '"a", "host"'],
  [["a copy/log-store"], "its former name back"],
])("beside %j, a node needs node-name", (files, text) => {
  expect(() => loadBeside(files)).toThrow(`${text}. Set node-name`);
  expect(loadBeside([], { "node-name": "new" }).node.nodeName).toBe("new");
});

test("a folder that cannot be read is not taken for an empty one, but a missing base is", () => {
  symlinkSync(join(base, "unmounted"), join(base, "old"));

  expect(() => loadBeside([])).toThrow('old" cannot be read (ENOENT). Set node-name');
  expect(findOwnName(join(base, "missing"), "host")).toBe("host");
});

test("a node finds the certificate of the name that it takes", () => {
  const { tls } = loadBeside(["old/log-store", "old.access/node.crt"], { "tls.mode": "require" });

  expect(tls.certFile).toBe(join(base, "old.access", "node.crt"));
});

// What is in a directory after the power has failed: everything that a write was answered for.
import { mkdtempSync, rmSync } from "node:fs";
import files from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { DirectoryStore } from "#platform/object-store/directory-store";
import { ForgetfulFiles } from "./forgetful-files.ts";

const disk = new ForgetfulFiles({ ...files });
Object.assign(files, disk.functions);
syncBuiltinESMExports();

let folder: string;
let store: DirectoryStore;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "stet-power-"));
  store = new DirectoryStore(join(folder, "archive"));
});

afterEach(() => rmSync(folder, { recursive: true, force: true }));

async function read(key: string): Promise<string | undefined> {
  const object = await store.get(key, 100);
  return object && Buffer.from(object.bytes).toString();
}

test("an object is there as it was written, and so are its folders", async () => {
  await store.put("3/lsn_1/image-00000.bin", Buffer.from("image"));

  disk.failPower();

  expect(await read("3/lsn_1/image-00000.bin")).toBe("image");
});

test("an object that was replaced is the new one", async () => {
  const version = await store.put("3/latest.json", Buffer.from("before"));
  await store.put("3/latest.json", Buffer.from("after"), { replaces: { version } });

  disk.failPower();

  expect(await read("3/latest.json")).toBe("after");
});

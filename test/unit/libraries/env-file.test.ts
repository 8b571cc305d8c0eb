import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { loadEnv } from "#libraries/serve/index";

const TEXT = "FIRST=é\nSET=file\nLAST=2\n";
const utf16 = (text: string) => Buffer.from(text, "utf16le");
const variables = () => ["FIRST", "SET", "LAST"].map((name) => process.env[name]);

let path: string;

beforeEach(() => {
  path = join(mkdtempSync(join(tmpdir(), "stet-env-")), ".env");
  for (const name of ["FIRST", "LAST"]) vi.stubEnv(name, undefined);
  vi.stubEnv("SET", "");
});

afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(join(path, ".."), { recursive: true });
});

test.each<[string, string | Buffer]>([
  ["UTF-8", TEXT],
  ["a byte order mark", `\uFEFF${TEXT}`],
  ["a mark from a joined file", TEXT.replace("LAST", "\uFEFFLAST")],
  ["UTF-16LE", utf16(`\uFEFF${TEXT}`)],
  ["UTF-16BE", utf16(`\uFEFF${TEXT}`).swap16()],
  ["UTF-16 without a mark", utf16(TEXT)],
  ["CR", TEXT.replaceAll("\n", "\r")],
  ["CRLF", TEXT.replaceAll("\n", "\r\n")],
  ["Latin-1 in a comment", Buffer.concat([Buffer.from("# é\n", "latin1"), Buffer.from(TEXT)])],
])("a .env with %s sets the variables that are unset", (_, content) => {
  writeFileSync(path, content);

  loadEnv(path);

  expect(variables()).toEqual(["é", "", "2"]);
});

test.each([
  [Buffer.from("FIRST=1\nLAST=secreté", "latin1"), "LAST has invalid bytes"],
  [Buffer.concat([Buffer.from("FIRST=1\n"), utf16("LAST=2\r\n")]), "it mixes encodings"],
  [Buffer.concat([utf16("FIRST=1\r\n"), Buffer.from("LAST=22\n")]), "it mixes encodings"],
  [Buffer.from("fffe000041000000", "hex"), "it is encoded as UTF-32"],
])("the damaged .env %# is refused", (content, reason) => {
  writeFileSync(path, content);

  expect(() => loadEnv(path)).toThrow(`Cannot read ${path}: ${reason}; save it as UTF-8`);

  expect(variables()).toEqual([undefined, "", undefined]);
});

test("a missing .env, or a folder of that name, sets nothing", () => {
  loadEnv(path);
  mkdirSync(path);
  loadEnv(path);

  expect(variables()).toEqual([undefined, "", undefined]);
});

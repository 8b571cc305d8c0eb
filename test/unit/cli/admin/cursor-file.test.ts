// `change-feed follow --cursor-file`: no file means "from now on" without a warning.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Refusal, startAdmin } from "./fake-admin.ts";

const CURSOR = "AYCAgBABBwk";
const NEXT = "AYCAgBABCAo";
const CHANGES = "GET /stet/change-feed/changes?cursor=";

/** Follows once with a file that has this content, or that a function prepares. */
async function follow(content: string | Buffer | ((file: string) => void), options = "") {
  const folder = mkdtempSync(join(tmpdir(), "stet-cursor-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "feed.cursor");
  if (typeof content === "function") content(file);
  else writeFileSync(file, content);
  const page = { type: "cursor", cursor: NEXT, is_current: true };
  const admin = await startAdmin({
    ...Object.fromEntries([CURSOR, "oldest", "now"].map((each) => [CHANGES + each, page])),
    [CHANGES]: new Refusal(400, "This is no cursor of the change feed", "INVALID_ARGUMENT"),
  });
  const words = `change-feed follow --once --cursor-file ${file} ${options}`;
  const { exitCode, noted } = await admin.run(words);
  admin.close();
  const asked = admin.asked.map(({ line }) => line.slice(CHANGES.length));
  return { exitCode, asked, noted: noted.replaceAll(file, "FILE"), file };
}

test.each([
  ["as the command writes it", `${CURSOR}\n`],
  ["without a line end", CURSOR],
  ["with CRLF and blank lines", `\r\n${CURSOR}\r\n\r\n`],
  ["with a byte-order mark", `\uFEFF${CURSOR}\n`],
  ["in UTF-16, as PowerShell writes it", Buffer.from(`\uFEFF${CURSOR}\r\n`, "utf16le")],
])("a cursor %s is continued, and replaced by the next one", async (_, content) => {
  const { file, ...outcome } = await follow(content);

  expect(outcome).toEqual({ exitCode: 0, asked: [CURSOR], noted: "" });
  expect(readFileSync(file, "utf8")).toBe(`${NEXT}\n`);
});

test("without a file the command begins now, whatever draft a crash has left", async () => {
  const { file, ...outcome } = await follow((path) => writeFileSync(`${path}.new`, "AY"));

  expect(outcome).toEqual({ exitCode: 0, asked: ["now"], noted: "" });
  expect(readFileSync(file, "utf8")).toBe(`${NEXT}\n`);
});

test.each([
  ["", ""],
  ["", "--from now --quiet"],
  ["\n", "--from now"],
  [" \t\r\n\r\n", ""],
  ["\uFEFF", ""],
  ["\uFEFF\r\n", "--from now"],
  [Buffer.from("\uFEFF\r\n", "utf16le"), ""],
])("a file with %j and the options '%s' begins now, with a warning", async (content, options) => {
  const { file, ...outcome } = await follow(content, options);

  const noted = expect.stringMatching(/"FILE" is empty: beginning at now.*--from oldest/);
  expect(outcome).toEqual({ exitCode: 0, asked: ["now"], noted });
  expect(readFileSync(file, "utf8")).toBe(`${NEXT}\n`);
});

test.each([
  ["\0".repeat(12), "", "holds no whole cursor"],
  ["\0".repeat(12), "--from now", "holds no whole cursor"],
  [`${CURSOR}\n${NEXT}\n`, "--from oldest", "holds no whole cursor"],
  [`{"cursor":"${CURSOR}"}`, "", "holds no whole cursor"],
  [Buffer.from([0x41, 0xff, 0x41]), "", "holds no whole cursor"],
])("a file with %j and the options '%s' is refused, and stays", async (content, options, cause) => {
  const { file, ...outcome } = await follow(content, options);

  const noted = expect.stringMatching(`The cursor file "FILE" ${cause}[^]*--from oldest`);
  expect(outcome).toEqual({ exitCode: 2, asked: [], noted });
  expect(readFileSync(file)).toEqual(Buffer.from(content));
});

test("the refusal of a cursor that was cut off names its file", async () => {
  expect(await follow(CURSOR.slice(0, -2))).toMatchObject({
    exitCode: 2,
    noted: expect.stringContaining('The cursor file "FILE" holds no whole cursor'),
  });
});

test.each(["oldest", CURSOR])("an empty file is reported, and --from %s holds", async (from) => {
  expect(await follow("", `--quiet --from ${from}`)).toMatchObject({
    exitCode: 0,
    asked: [from],
    noted: expect.stringContaining('The cursor file "FILE" is empty'),
  });
});

test("a directory in place of the file is refused", async () => {
  expect(await follow((path) => mkdirSync(path))).toMatchObject({
    exitCode: 2,
    asked: [],
    noted: expect.stringMatching(/Cannot read "FILE": EISDIR/),
  });
});

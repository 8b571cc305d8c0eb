// The blocks of docs/testing.md make up one test file, which runs in a project without the server.
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import process from "node:process";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { Postgres } from "#fixtures/postgres";
import server from "../../../package.json" with { type: "json" };
import { readBlocksOf } from "../../product/examples/code-blocks.ts";

const ROOT = join(import.meta.dirname, "../../..");
/** These are the promises of the page's prose. */
const MORE = `
test("a repeated step is named", () =>
  expect(server.everyCrash(async () => {
    mails.length = 0;
    await connect().service("Trial").send.start("ada");
    await server.advance({ days: 15 });
    expect(mails).toEqual(["ada"]);
  })).rejects.toThrow(/Interrupted at step .*"remind"/));

test("a scenario without a handler is refused", () =>
  expect(server.everyCrash(() => {})).rejects.toThrow("has run no handler"));

test("an expired result says so", async () => {
  const sent = await connect().service("Trial").send.start("ada");
  await server.advance({ days: 16 });
  const result = connect().invocation(sent).attach();
  await expect(result).rejects.toThrow(/expires .* default-idempotency-retention/);
});`;

test("the tests of docs/testing.md pass as they are printed", async () => {
  const postgres = await Postgres.start();
  onTestFinished(() => postgres.dispose());
  await postgres.query("CREATE TABLE invoices (id integer, paid boolean)");
  const cwd = mkdtempSync(join(tmpdir(), "stet-testing-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const library = join(cwd, "node_modules/stet-library");
  mkdirSync(library, { recursive: true });
  const archive = join(ROOT, `.build/library/stet-library-${server.version}.tgz`);
  await promisify(execFile)("tar", ["-xf", archive, "-C", library, "--strip-components=1"]);
  for (const name of ["@restatedev", "pg", "vitest"]) {
    symlinkSync(join(ROOT, "node_modules", name), join(cwd, "node_modules", name));
  }
  const blocks = readBlocksOf("docs/testing.md").map(({ text }) => text);
  writeFileSync(join(cwd, "manual.test.ts"), [...blocks, MORE].join("\n"));
  const PATH = [join(ROOT, "node_modules/.bin"), process.env["PATH"]].join(delimiter);
  const env = { PATH, HOME: cwd, NO_COLOR: "1", DATABASE_URL: postgres.url("invoices") };
  // The machines that run this are shared.
  const patience = ["--testTimeout=100000", "--hookTimeout=100000", "--expect.poll.timeout=50000"];
  const words = [join(ROOT, "node_modules/vitest/vitest.mjs"), "run", ...patience];

  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd, env });

  expect(stdout).toContain("7 passed (7)");
});

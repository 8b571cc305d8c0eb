import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readFileOrStdin } from "#cli/read-input";

const LIMIT = { mibMax: 1, advice: "Split it" };

test("a file at the limit is read whole", async () => {
  const folder = await mkdtemp(join(tmpdir(), "stet-input-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const bytes = Buffer.alloc(1024 * 1024, "abc");
  await writeFile(join(folder, "input"), bytes);

  expect(bytes.equals(await readFileOrStdin(join(folder, "input"), LIMIT))).toBe(true);
  await expect(readFileOrStdin(folder)).rejects.toThrow(`Cannot read "${folder}"`);
});

test("an input without an end is refused at the limit", async () => {
  await expect(readFileOrStdin("/dev/zero", LIMIT)).rejects.toMatchObject({
    code: "PAYLOAD_TOO_LARGE",
    message: '"/dev/zero" is too large: this command reads at most 1 MiB',
  });
});

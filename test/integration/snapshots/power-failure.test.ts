// What is in a directory after the power has failed: everything that a write was answered for.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { DirectoryStore } from "#platform/object-store/directory-store";
import type { ForgetfulFiles } from "./forgetful-files.ts";

const disk = vi.hoisted((): { files?: ForgetfulFiles } => ({}));

vi.mock("node:fs/promises", async (importOriginal) => {
  const original = await importOriginal<typeof import("node:fs/promises")>();
  const { ForgetfulFiles } = await import("./forgetful-files.ts");
  disk.files = new ForgetfulFiles(original);
  return { ...original, ...disk.files.functions };
});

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

  disk.files?.failPower();

  expect(await read("3/lsn_1/image-00000.bin")).toBe("image");
});

test("an object that was replaced is the new one", async () => {
  const version = await store.put("3/latest.json", Buffer.from("before"));
  await store.put("3/latest.json", Buffer.from("after"), { replaces: { version } });

  disk.files?.failPower();

  expect(await read("3/latest.json")).toBe("after");
});

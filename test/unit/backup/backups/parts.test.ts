import { createHash, randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

import { ENCRYPTION_KEYS_DOCUMENT, KeysFileWriter } from "#backup/backups/newest-documents";
import { createPartSplitter } from "#backup/backups/part-bounds";
import { PartSpool } from "#backup/backups/part-spool";
import { readPart, writePart } from "#backup/backups/parts";
import { KEY_DOCUMENT_NAME } from "#security/encryption/key-document";
import { MemoryStore } from "../snapshots/memory-store.ts";

/** The parts of an image with rows of 1 KiB, each as the numbers of its first and last row. */
function partsOf(rows: readonly number[]): string[] {
  const startsPart = createPartSplitter();
  const parts: number[][] = [[]];
  for (const row of rows) {
    if (startsPart(Buffer.from(`\u0002row ${row}`), 1_024)) parts.push([]);
    parts.at(-1)?.push(row);
  }
  return parts.map((part) => `${part[0]}-${part.at(-1)}:${part.length}`);
}

test("a row that is removed changes its own part of an image, and no other", () => {
  const rows = Array.from({ length: 50_000 }, (_, row) => row);

  const before = partsOf(rows);
  const after = partsOf(rows.filter((row) => row !== 7_000));

  expect(before.length).toBeGreaterThan(30);
  expect(before[0]).toBe("0-0:1");
  expect(after.filter((part) => !before.includes(part))).toHaveLength(1);
});

test("parts that do not fit into memory come back in order, and leave no files", async () => {
  const parent = mkdtempSync(join(tmpdir(), "spool-"));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const folder = join(parent, "spool");
  const spool = new PartSpool(folder, 100);
  const texts = Array.from({ length: 11 }, (_, number) => `${number}`);
  for (const text of texts) await spool.add([[{ base64: text }], [], [{ base64: `${text}+` }]]);
  const take = async (partitionId: number) => {
    const taken: unknown[] = [];
    for await (const part of spool.take(partitionId)) taken.push(...Object.values(part));
    return taken;
  };

  expect(existsSync(folder)).toBe(true);
  expect([await take(0), await take(1)]).toEqual([texts, []]);
  expect(await take(2)).toEqual(texts.map((text) => `${text}+`));
  expect(existsSync(folder)).toBe(false);
});

test("the store has the keys of the cluster, whatever a node knew, and after a recovery", async () => {
  const store = new MemoryStore();
  const read = (version: number) => async (name: string) => {
    return name === ENCRYPTION_KEYS_DOCUMENT
      ? { name, version, contents: Buffer.from(`"v${version}"`) }
      : undefined;
  };
  const save = async (known: number, latest: number) => {
    const metadata = { get: read(known), getLatest: read(latest) };
    await new KeysFileWriter(store, metadata, async () => undefined).save();
    const [{ base64 }] = store.json("keys.json")["contents"] as [{ base64: string }];
    return JSON.parse(atob(base64));
  };

  expect([await save(3, 3), await save(1, 3), await save(2, 2)]).toEqual(["v3", "v3", "v2"]);
  expect([ENCRYPTION_KEYS_DOCUMENT, store.keys()]).toEqual([KEY_DOCUMENT_NAME, ["keys.json"]]);
});

test.each([2_000, 2_000_000])(
  "a part of %i bytes is named and checked by its SHA-256",
  async (size) => {
    const store = new MemoryStore();
    const bytes = randomBytes(size);
    const sha256 = createHash("sha256").update(bytes).digest("hex");

    const part = await writePart({ store, prefix: "p/", inlineBytesMax: 0 }, bytes);

    expect(part).toEqual({ key: `p/${sha256}`, bytes: size, sha256 });
    expect(bytes.equals(await readPart(store, part))).toBe(true);
    await store.put(`p/${sha256}`, randomBytes(size));
    await expect(readPart(store, part)).rejects.toMatchObject({ code: "BACKUP_DAMAGED" });
  },
);

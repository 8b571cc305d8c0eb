// A second handle opens a real store again and again, while its owner writes and flushes.
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { openRocksDbEngine, openRocksDbReader, WriteBatch } from "#engine";

/** An open reads the history of all flushes, so each round takes a new store. */
const ROUNDS = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10];
const OPENS = 60;
const keyOf = (number: number) => Buffer.from(`k${number}`);

test.each(ROUNDS)("a reader has every row that was written before it opened (%i)", async () => {
  const folder = mkdtempSync(join(tmpdir(), "stet-reader-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const engine = await openRocksDbEngine(folder);
  let [written, opens] = [0, 0];
  const writing = (async () => {
    while (opens < OPENS) {
      const batch = new WriteBatch();
      batch.put(keyOf(written), randomBytes(1_000));
      await engine.write(batch);
      written++;
      await sleep(Math.random() * 50);
      await engine.flush();
    }
  })();

  let [missing, refused] = [0, 0];
  try {
    for (; opens < OPENS; opens++) {
      const keys = Array.from({ length: written }, (_, number) => keyOf(number));
      // On busy cores, a flush may come between all attempts. That is a refusal, and no gap.
      const reader = await openRocksDbReader(folder).catch((error: Error) => {
        expect(error.message).toMatch(/No such file|has flushed whenever/);
        refused++;
      });
      missing += ((await reader?.getMany(keys)) ?? []).filter((value) => !value).length;
      await reader?.close();
    }
  } finally {
    opens = OPENS;
    await writing;
    await engine.close();
  }

  expect(missing).toBe(0);
  expect(refused).toBeLessThan(OPENS / 10);
});

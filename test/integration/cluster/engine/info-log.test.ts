// Method: a real RocksDB starts three times, and the test lengthens its text log.
import { randomBytes } from "node:crypto";
import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { openRocksDbEngine, WriteBatch } from "#engine";
import { eventually } from "#fixtures/eventually";

test("a store empties its large text log, and keeps that of one earlier start", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const folder = mkdtempSync(join(tmpdir(), "stet-info-log-"));
  for (let start = 0; start < 2; start++) await (await openRocksDbEngine(folder)).close();
  const engine = await openRocksDbEngine(folder);
  onTestFinished(async () => {
    await engine.close();
    vi.useRealTimers();
    rmSync(folder, { recursive: true });
  });
  const listEarlier = () => readdirSync(folder).filter((name) => name.startsWith("LOG.old."));
  const [, last] = listEarlier().sort();
  appendFileSync(join(folder, "LOG"), randomBytes(600_000));

  vi.advanceTimersByTime(60_000);

  await eventually(() => expect(listEarlier()).toEqual([last]));
  const batch = new WriteBatch();
  batch.put(Uint8Array.of(1), Uint8Array.of(1));
  await engine.write(batch);
  await engine.flush();
  const log = readFileSync(join(folder, "LOG"));
  expect(log.length).toBeLessThan(300_000);
  expect(log.includes("flush")).toBe(true);
});

test("a closed store leaves no timer", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const folder = mkdtempSync(join(tmpdir(), "stet-info-log-"));
  onTestFinished(() => {
    vi.useRealTimers();
    rmSync(folder, { recursive: true });
  });

  await (await openRocksDbEngine(folder)).close();

  expect(vi.getTimerCount()).toBe(0);
});

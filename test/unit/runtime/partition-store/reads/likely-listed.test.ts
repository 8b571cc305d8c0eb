// The first list finds the latest and the unfinished invocations without reading all of them.
import { expect, test } from "vitest";
import { invocationIdFromBytes } from "#core/model/index";
import { PARTITION_ID, TestPartition } from "#fixtures/partition";
import {
  END,
  invoke,
  KEPT,
  local,
  objectTarget,
  output,
  PIN,
  suspend,
} from "#fixtures/partition-commands";
import { findLikelyListedIds, LIKELY_ROWS_MAX } from "#runtime/partition-store/reads/likely-listed";

const HOUR_MS = 3_600_000;

async function likelyIds(partition: TestPartition) {
  await partition.flush();
  const ids = await findLikelyListedIds(partition.engine, PARTITION_ID, partition.nowMs);
  return ids.map((id) => invocationIdFromBytes(id));
}

test("it finds the latest ends of each retention, and no older ones", async () => {
  const partition = await TestPartition.open();
  const retentions = [KEPT, { completionMs: HOUR_MS, journalMs: HOUR_MS }];
  const latest = [];
  for (let n = 0; n < LIKELY_ROWS_MAX + 20; n++) {
    for (const retention of retentions) {
      const id = local(`${retention.completionMs} ${n}`);
      partition.nowMs++;
      await partition.apply(invoke(id, { retention }));
      await partition.attempt(id, PIN, output(), END);
      if (n >= 20) latest.push(id);
    }
  }

  expect((await likelyIds(partition)).sort()).toEqual(latest.sort());
});

test("it finds unfinished invocations of each status", async () => {
  const partition = await TestPartition.open();
  const [running, queued] = [local("running"), local("queued")];
  const [scheduled, suspended] = [local("scheduled"), local("suspended")];
  await partition.apply(invoke(running, { target: objectTarget() }));
  await partition.apply(invoke(queued, { target: objectTarget() }));
  await partition.apply(invoke(scheduled, { executionTimeMs: partition.nowMs + HOUR_MS }));
  await partition.apply(invoke(suspended));
  await partition.attempt(suspended, PIN, suspend(1));

  const all = [running, queued, scheduled, suspended];
  expect((await likelyIds(partition)).sort()).toEqual(all.sort());
});

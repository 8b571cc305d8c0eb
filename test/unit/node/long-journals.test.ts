// The notice JOURNAL_LONG follows the journals of the partitions that a node leads.
import { expect, test } from "vitest";
import type { ConditionFinding } from "#base/conditions";
import type { InvocationId } from "#core/model/index";
import { WAIT_RULE } from "#fixtures/limit-partitions";
import { PARTITION_ID, TestPartition } from "#fixtures/partition";
import {
  command,
  END,
  invoke,
  local,
  NOT_KEPT,
  output,
  PIN,
  run,
  suspend,
  target,
} from "#fixtures/partition-commands";
import { noteJournalReplay, openLongJournalNotices } from "#node/features/long-journals";

const MIB = 1024 * 1024;
const id = local("agent");
const AGENT = target({ service: "Agent", handler: "run", scope: "acme" });
const LARGE = new Uint8Array(32 * MIB);

async function start({ hasSizes = true } = {}) {
  const partition = await TestPartition.open();
  if (hasSizes) await partition.apply({ kind: "update-rules", rules: [WAIT_RULE] });
  const node = { isLeader: true, findings: [] as readonly ConditionFinding[] };
  const host = {
    partitionIds: [PARTITION_ID],
    partitionOf: () => PARTITION_ID,
    view: () => ({ store: node.isLeader ? partition.store : undefined }),
  } as never;
  const replace = (_: string, findings: readonly ConditionFinding[]) => {
    node.findings = findings;
  };
  const feature = openLongJournalNotices({ host, conditions: { replace } as never });
  return {
    partition,
    node,
    notices: () => {
      feature.reportConditions();
      return node.findings;
    },
    record: (bytes: number, of = id) => {
      const result = { kind: "success", value: LARGE.subarray(0, bytes) } as const;
      const done = { kind: "run-completion", completionId: 1, result, ackOnly: false } as const;
      return partition.attempt(of, PIN, run(1), done);
    },
    replay: (bytes: number, isLambda = false, invocationId: InvocationId = id) =>
      noteJournalReplay(host, { invocationId, target: AGENT, entryCount: 3, bytes, isLambda }),
  };
}

test("a journal of 32 MiB is reported while it is suspended, by its leader, until it ends", async () => {
  const { partition, node, notices, record } = await start();
  await partition.apply(invoke(id, { target: AGENT }));
  await record(32 * MIB - 100);
  expect(notices()).toEqual([]);

  const key = "k".repeat(100);
  await partition.attempt(id, command({ kind: "clear-state", key }), run(2), suspend(2));
  expect(await partition.status(id)).toBe("suspended");
  expect(notices()).toEqual([{ invocation: id, detail: "Agent/run has 5 entries, 33.6 MB" }]);
  node.isLeader = false;
  expect(notices()).toEqual([]);
  node.isLeader = true;
  expect(notices()).toHaveLength(1);

  await partition.apply({ kind: "kill-invocation", invocationId: id, requestId: undefined });
  expect(notices()).toEqual([]);
});

test("20,000 entries are reported without a size, and cleared if nothing is retained", async () => {
  const { partition, notices } = await start({ hasSizes: false });
  await partition.apply(invoke(id, { target: AGENT, retention: NOT_KEPT }));
  await partition.attempt(id, PIN, ...Array.from({ length: 19_998 }, (_, at) => run(at + 1)));
  expect(notices()).toEqual([]);

  await partition.attempt(id, run(20_000));
  expect(notices()).toMatchObject([{ detail: "Agent/run has 20,000 entries, size unknown" }]);

  await partition.attempt(id, output(), END);
  expect(notices()).toEqual([]);
});

test("replays are reported from 1 GiB on, and a late one does not bring the notice back", async () => {
  const { partition, notices, record, replay } = await start();
  await partition.apply(invoke(id, { target: AGENT }));
  await record(4 * MIB);
  for (let count = 0; count < 255; count++) replay(4 * MIB);
  expect(notices()).toEqual([]);

  replay(4 * MIB);
  expect(notices()).toMatchObject([{ detail: expect.stringContaining("have sent 1.1 GB") }]);

  await partition.attempt(id, output(), END);
  replay(1024 * MIB);
  expect(notices()).toEqual([]);
});

test.each([
  [2.2, 0],
  [2.3, 1],
])("on Lambda, a journal of %s MiB gives %s notices", async (size, count) => {
  const { partition, notices, record, replay } = await start();
  const bytes = Math.round(size * MIB);
  await partition.apply(invoke(id, { target: AGENT }));
  await record(bytes);

  replay(bytes, true);

  expect(notices()).toHaveLength(count);
});

test("many long journals take bounded memory, and give one notice for each of ten handlers", async () => {
  const { partition, notices, replay } = await start();
  for (let at = 0; at < 300; at++) {
    const each = local(`agent ${at}`);
    partition.nowMs++;
    await partition.apply(invoke(each, { target: target({ handler: `h${at % 20}` }) }));
    replay(1024 * MIB, false, each);
  }

  expect(partition.store.invocations.longJournals.list()).toHaveLength(100);
  expect(notices()).toHaveLength(10);
  expect(notices()[0]).toEqual({
    invocation: local("agent 0"),
    detail: expect.stringContaining("the handler has 4 more"),
  });
});

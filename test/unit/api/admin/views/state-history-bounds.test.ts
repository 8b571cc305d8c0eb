// Where journals are missing or too large to read, the history says less, and nothing wrong.
import { expect, test } from "vitest";
import type { InspectorContext } from "#api/admin/views/invocation-view";
import { readStateAccesses } from "#api/admin/views/state-accesses";
import { viewStateHistory } from "#api/admin/views/state-history";
import { readWholePayloads } from "#api/admin/views/whole-payloads";
import { assertPresent } from "#base/assert";
import { type AttemptEvent, COMMAND_TYPES, type InvocationId } from "#core/model/index";
import { TestPartition } from "#fixtures/partition";
import { bytes, END, invoke, local, objectTarget, output, PIN } from "#fixtures/partition-commands";
import { restate } from "#fixtures/restate-protocol";
import type { InspectedPartition } from "#runtime/partition/index";

const MIB = 1024 * 1024;
const own = local("own");

function set(key: string, text: string): AttemptEvent {
  const value = bytes(text);
  const fields = { key: bytes(key), value: { content: value } };
  const body = restate.SetStateCommandMessage.encode(fields).finish();
  const command = { kind: "set-state", key, value } as const;
  return { kind: "command", type: COMMAND_TYPES.setState, body, requiresAck: false, command };
}

/** Runs invocations of one key, one after the other; the last one is asked about. */
async function afterRuns(...runs: readonly (readonly AttemptEvent[])[]) {
  const partition = await TestPartition.open();
  const ids = runs.map((_, at) => (at === runs.length - 1 ? own : local(`other-${at}`)));
  for (const [at, id] of ids.entries()) {
    partition.nowMs += 10;
    await partition.apply(invoke(id, { target: objectTarget() }));
    partition.nowMs += 10;
    await partition.attempt(id, PIN, ...(runs[at] ?? []), output(), END);
  }
  const inspected = partition as unknown as InspectedPartition;
  const history = async () => {
    const question = { id: own, others: ids, hasAllLater: true, previewBytes: 4 };
    const found = await viewStateHistory(inspected, question, {
      nowMs: partition.nowMs,
    } as InspectorContext);
    const before = found?.before.map(({ name, source, value }) => [name, source, value?.text]);
    return { ...found, before };
  };
  return { partition, inspected, ids, history };
}

test("an earlier value does not count if a journal after it is gone", async () => {
  const runs = ["old", "new", "own"].map((text) => [set("size", text)]);
  const { partition, ids, history } = await afterRuns(...runs);
  expect((await history()).before).toEqual([["size", "earlier", "new"]]);

  const invocationId = ids[1] as InvocationId;
  await partition.apply({ kind: "purge-journal", invocationId, requestId: undefined });

  expect((await history()).before).toEqual([["size", "unknown", undefined]]);
});

test("of many large writes, only the first and the last are held beyond a short preview", async () => {
  const writes = Array.from({ length: 20 }, () => set("history", "h".repeat(MIB)));
  const { partition, inspected } = await afterRuns(writes);
  const status = assertPresent(await partition.invocation(own), "it has run");

  const found = await readStateAccesses(inspected, own, { status, previewBytes: MIB });

  const held = found?.accesses.map(({ value }) => value?.length);
  expect(held).toEqual([...Array(8).fill(MIB), ...Array(4).fill(121), ...Array(8).fill(MIB)]);
  expect(new Set(found?.accesses.map(({ bytes }) => bytes))).toEqual(new Set([MIB]));
});

test("of large journals, only the nearest ones are read", async () => {
  const { history } = await afterRuns(
    [set("size", "old"), set("owner", "ada")],
    [set("size", "n".repeat(17 * MIB))],
    [set("size", "own"), set("owner", "bob")],
  );

  expect((await history()).before).toEqual([
    ["owner", "unknown", undefined],
    ["size", "earlier", "nnnn"],
  ]);
});

test("changes that are cut short still end with the last value", async () => {
  const writes = Array.from({ length: 10_005 }, () => set("size", "some"));
  const { history } = await afterRuns([...writes, set("size", "last")]);

  const { changes = [], is_cut } = await history();

  expect([changes.length, changes.at(-1)?.value?.text, is_cut]).toEqual([10_001, "last", true]);
});

test("payloads for which an answer has no room are left for the next one", async () => {
  const { inspected, ids } = await afterRuns([], [], []);

  const { payloads, left } = await readWholePayloads(inspected, { ids, bytesMax: 1 });

  expect([payloads, left]).toMatchObject([
    { [ids[0] ?? ""]: { result: btoa("output") } },
    ids.slice(1),
  ]);
});

// A follower's records are views of network packets. A cache that kept such a view would hold the
// whole packet, but count only the value.
import { expect, test } from "vitest";
import { decodeRecord, encodeRecord } from "#core/records/command-codec";
import type { Command } from "#core/state-machine/index";
import { ROOMY, START_MS, TestPartition } from "#fixtures/partition";
import {
  command,
  END,
  invoke,
  local,
  NOT_KEPT,
  output,
  PIN,
  workflowTarget,
} from "#fixtures/partition-commands";
import { createOf, streamCall, streamRequestOf } from "#fixtures/stream-commands";
import { StreamPartition } from "#fixtures/stream-partition";

const PACKET_BYTES = 64 * 1024;
const ID = local("order");

function receivedInPacket(sent: Command): Command {
  const record = encodeRecord({ timeMs: START_MS, command: sent });
  const packet = new Uint8Array(PACKET_BYTES);
  packet.set(record);
  return decodeRecord(packet.subarray(0, record.length)).command;
}

test.for([1, 300, 5_000])("cached values of %i bytes do not keep their packets", async (size) => {
  const partition = await TestPartition.open();
  const value = new Uint8Array(size).fill(7);
  const result = { kind: "success", value } as const;
  await partition.apply(receivedInPacket(invoke(ID, { target: workflowTarget(), payload: value })));
  const events = [
    command({ kind: "set-state", key: "state", value }),
    command({ kind: "complete-promise", key: "promise", completionId: 1, result }),
  ];
  const token = partition.store.appliedIndex;

  await partition.apply(
    receivedInPacket({ kind: "attempt-event", invocationId: ID, token, events }),
  );
  await partition.flush();

  const instance = `/${workflowTarget().service}/k`;
  const state = partition.store.objects.stateValue(instance, "state");
  const promised = partition.store.objects.promise(instance, "promise")?.result;
  const bodies = partition.store.journals.view(ID).entries.map(({ body }) => body);
  expect([state, promised, bodies.length]).toEqual([value, result, 4]);
  for (const kept of [
    state,
    promised?.kind === "success" ? promised.value : undefined,
    ...bodies,
  ]) {
    expect(kept?.buffer.byteLength).toBeLessThanOrEqual(2 * (kept?.length ?? 0));
  }
});

test("the reset of a stream's writer does not keep its packet", async () => {
  const streams = new StreamPartition(await TestPartition.open());
  await streams.write(createOf());
  await streams.apply(invoke(ID));
  const token = streams.partition.store.appliedIndex;
  const reset = new Uint8Array(300).fill(7);
  const open = streamRequestOf({ kind: "open", writer: "writer", reset, keeps: false });
  const events = [PIN, streamCall(open, 1)];

  await streams.apply(receivedInPacket({ kind: "attempt-event", invocationId: ID, token, events }));

  const kept = (await streams.head())?.writer?.reset;
  expect(kept).toEqual(reset);
  expect(kept?.buffer.byteLength).toBeLessThanOrEqual(2 * reset.length);
});

test("the entries of deleted journals leave the cache, and push no others out", async () => {
  const partition = await TestPartition.open({ ...ROOMY, entries: 30_000 });
  await partition.apply(invoke(ID));

  for (let number = 0; number < 10; number++) {
    const id = local(`ended-${number}`);
    await partition.apply(invoke(id, { payload: new Uint8Array(10_000), retention: NOT_KEPT }));
    await partition.flush();
    await partition.attempt(id, output(), END);
  }

  expect(partition.store.journals.isLoaded(ID)).toBe(true);
});

// What another node sends is looked at before it is written: a record that cannot be applied would
// stop the partition on every replica, and the next one must hold nothing of it.
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { WireFormatError } from "#base/byte-reader";
import { decode, encode } from "#base/wire-codec";
import type { InvocationId } from "#core/model/index";
import { decodeRecord } from "#core/records/command-codec";
import type { OutboxMessage } from "#core/state-machine/index";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { request, target } from "#fixtures/partition-commands";
import {
  forwardedRequestCodec,
  outboxDeliveryCodec,
  PARTITION_SERVICES,
} from "#runtime/partition/routing/call-codec";

const PARTITION = 1;
const LEADER = 2;
const PRODUCER = 0;

let cluster: FakeCluster;

beforeEach(async () => {
  cluster = await FakeCluster.start();
});

afterEach(async () => {
  await cluster.close();
});

function delivery(message: OutboxMessage): Uint8Array {
  const items = [{ sequence: 1, message }];
  const command = { kind: "deliver", producer: PRODUCER, items } as const;
  return encode(outboxDeliveryCodec, { partitionId: PARTITION, command });
}

function invoke(name: string): OutboxMessage {
  const content = request(idIn(PARTITION, name), { target: target({ handler: "echo" }) });
  return { kind: "invoke", request: content, sink: undefined };
}

function send(service: string, payload: Uint8Array): Promise<Uint8Array> {
  return cluster.network.callsOf(1).call({ nodeId: LEADER, service }, payload, {});
}

/** A delivery without the target of its request, which is field 2 of the request. */
function withoutTarget(): Uint8Array {
  const whole = delivery(invoke("incomplete"));
  const name = Buffer.from("Service");
  const start = Buffer.from(whole).indexOf(name);
  const targetTag = Buffer.from(whole).lastIndexOf(2 * 8 + 2, start - 4);
  // An unknown field of the same size: everything else stays as it was.
  return whole.with(targetTag, 15 * 8 + 2);
}

const NOBODY = "inv_1" as InvocationId;

describe("a malformed message of another node", () => {
  test.each<[string, string, () => Uint8Array]>([
    ["without a required field", PARTITION_SERVICES.deliver, withoutTarget],
    [
      "for something that is no invocation",
      PARTITION_SERVICES.deliver,
      () => delivery({ kind: "kill", targetId: NOBODY }),
    ],
    [
      "that completes with a command",
      PARTITION_SERVICES.deliver,
      () => {
        const targetId = idIn(PARTITION, "target");
        const result = { kind: "void" } as const;
        const ids = { targetId, completionId: 1, notificationType: 0x0401, incarnation: 0 };
        return delivery({ kind: "complete", ...ids, result });
      },
    ],
    [
      "that asks for something that is no invocation",
      PARTITION_SERVICES.request,
      () => {
        const asked = { kind: "cancel-invocation", invocationId: NOBODY } as const;
        const facts = { partitionId: PARTITION, deduplicationId: undefined, request: asked };
        return encode(forwardedRequestCodec, facts);
      },
    ],
  ])("%s is refused, and the next one is applied everywhere", async (_name, service, make) => {
    const group = cluster.group(PARTITION);
    const before = group.entries.length;

    await expect(send(service, make())).rejects.toThrow(WireFormatError);
    expect(group.entries.length).toBe(before);
    await send(PARTITION_SERVICES.deliver, delivery(invoke("next")));
    await group.settled();

    const [record] = group.entries.slice(before);
    expect(decodeRecord(record?.data as Uint8Array).command).toMatchObject({
      kind: "deliver",
      items: [{ message: invoke("next") }],
    });
    for (const nodeId of [1, 2, 3]) {
      const store = cluster.node(nodeId).host.processor(PARTITION)?.store;
      const id = idIn(PARTITION, "next");
      expect(await store?.read((state) => state.invocations.get(id)?.kind)).toBeDefined();
    }
  });
});

test("a delivery as it is made is read", () => {
  expect(decode(outboxDeliveryCodec, delivery(invoke("whole"))).command.items).toMatchObject([
    { sequence: 1, message: invoke("whole") },
  ]);
});

// Contents that a leader cannot decrypt are refused to those who ask for them, and stop no one
// else.
import { afterEach, beforeEach, expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { bytes, request, target } from "#fixtures/partition-commands";
import { Encryption } from "#security/encryption/encryption";
import { activateKeys, createKeyDocument, keyRingOf } from "#security/encryption/key-document";

let cluster: FakeCluster;

beforeEach(async () => {
  cluster = await FakeCluster.start();
  cluster.encryption = newEncryption();
});

afterEach(() => cluster.close());

const newEncryption = () =>
  new Encryption(keyRingOf(activateKeys(createKeyDocument("master", 0), true)), true);

const call = (id: InvocationId, handler = "echo", mode: "call" | "send" = "call") =>
  cluster.node(1).host.request(id, {
    kind: "append-invocation",
    request: request(id, { target: target({ handler }) }),
    mode,
    fresh: false,
  });

test("a result that cannot be decrypted is refused, and the partition goes on", async () => {
  const first = idIn(0, "first");
  expect(await call(first)).toMatchObject({ kind: "result", result: { value: bytes("echo") } });

  // As if the partition came from a backup of another cluster.
  cluster.encryption = newEncryption();
  const attached = cluster
    .node(1)
    .host.request(first, { kind: "attach-invocation", invocationId: first });
  await expect(attached).rejects.toMatchObject({ code: "SEALED_DATA_DAMAGED" });
  expect(await call(idIn(0, "next"))).toMatchObject({ kind: "result" });
});

test("a value that only looks encrypted does not stop the partition", async () => {
  const id = idIn(0, "waiting");
  cluster.encryption = new Encryption(undefined, false);
  await call(id, "hold", "send");
  await cluster.node(1).invoker.whenRunning(id);
  const value = new Uint8Array(64);
  value.set([0xf5, 0x53, 0x45, 0x41, 0x4c, 0x54]);
  await cluster.node(1).host.request(id, {
    kind: "append-signal",
    invocationId: id,
    signal: 17,
    result: { kind: "success", value },
  });
  expect(await call(idIn(0, "next"))).toMatchObject({ kind: "result" });
});

test("a request that is being encrypted while its node is elected again is answered", async () => {
  const { engine, host } = cluster.node(1);
  const { promise: isRead, resolve: read } = Promise.withResolvers<void>();
  const { promise: isAsked, resolve: ask } = Promise.withResolvers<void>();
  const getMany = engine.getMany.bind(engine);
  engine.getMany = async (keys) => {
    ask();
    await isRead;
    return getMany(keys);
  };
  const id = idIn(0, "not in memory");
  const answer = host.request(id, {
    kind: "append-signal",
    invocationId: id,
    signal: 17,
    result: { kind: "success", value: bytes("value") },
  });
  await isAsked;
  await cluster.group(0).elect(1);
  read();

  expect(await answer).toEqual({ kind: "done" });
});

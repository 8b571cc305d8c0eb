// A buffer of its own costs a message more than its encoding does, so this counts the buffers.
import { expect, onTestFinished, test, vi } from "vitest";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { KEPT, request, target } from "#fixtures/partition-commands";
import { FakeNetwork } from "#fixtures/partition-network";
import { PARTITION_SERVICES } from "#runtime/partition/routing/call-codec";

test("forwarded calls and their responses share their buffers", async () => {
  const messages: Uint8Array[] = [];
  const { callsOf } = FakeNetwork.prototype;
  const spy = vi.spyOn(FakeNetwork.prototype, "callsOf");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(function (this: FakeNetwork, nodeId) {
    const calls = callsOf.call(this, nodeId);
    const note = (service: string, message: Uint8Array) => {
      if (service === PARTITION_SERVICES.request) messages.push(message);
      return message;
    };
    return {
      call: (to, payload, options) => calls.call(to, note(to.service, payload), options),
      register: (service, handler) =>
        calls.register(service, async (...args) => note(service, await handler(...args))),
    };
  });
  const cluster = await FakeCluster.start();
  onTestFinished(() => cluster.close());

  for (let i = 0; i < 10; i++) {
    const id = idIn(0, `call-${i}`);
    const call = request(id, { target: target({ handler: "echo" }), retention: KEPT });
    const asked = { kind: "append-invocation", request: call, mode: "call", fresh: true } as const;
    expect(await cluster.node(2).host.request(id, asked)).toMatchObject({ invocationId: id });
  }

  expect(messages).toHaveLength(20);
  expect(new Set(messages.map(({ buffer }) => buffer)).size).toBeLessThanOrEqual(2);
});

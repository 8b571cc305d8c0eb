// Method: a transport in virtual time, whose peers have no address, so that it dials nobody.
import { afterEach, expect, test, vi } from "vitest";
import { GrpcNodeTransport } from "#transport";
import { Peer } from "../../../../cluster/transport/peer.ts";
import { stub } from "../../stub.ts";
import { surroundings } from "../fakes.ts";
import { identityOf } from "./fake-link.ts";

afterEach(() => void vi.restoreAllMocks());

function start() {
  const { world, options } = surroundings();
  const [scheduler, notePause] = [world.process(), vi.fn()];
  const transport = new GrpcNodeTransport({
    ...options,
    scheduler,
    identity: identityOf(1),
    vitals: stub({ notePause }),
  });
  for (const nodeId of [2, 3, 4]) transport.setPeer(nodeId, { address: "", generation: 1 });
  const call = (nodeId: number) =>
    world.settle(
      transport.call({ nodeId, service: "cluster.status" }, new Uint8Array(0), { timeoutMs: 100 }),
    );
  return { world, scheduler, notePause, transport, call };
}

test("the transport reports a pause only when its timer is late", async () => {
  const { world, scheduler, notePause } = start();
  await world.runFor(3_000);

  scheduler.freeze();
  await world.runFor(3_000);
  scheduler.thaw();
  await world.runFor(3_000);

  expect(notePause).toHaveBeenCalledOnce();
});

test("a node's call to itself gets four round trips to its farthest living peer", async () => {
  vi.spyOn(Peer.prototype, "latencyMs", "get").mockImplementation(function (this: Peer) {
    return 10 * this.nodeId;
  });
  vi.spyOn(Peer.prototype, "isAlive", "get").mockImplementation(function (this: Peer) {
    return this.nodeId < 4;
  });
  const { world, transport, call } = start();
  transport.register("cluster.status", () => new Promise(() => undefined));
  await world.runFor(3_000);

  await expect(call(1)).rejects.toThrow("220 ms");
  await expect(call(5)).rejects.toThrow("it is not a peer");
});

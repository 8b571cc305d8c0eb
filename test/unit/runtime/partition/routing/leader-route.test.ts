// Method: a route whose only other node answers, or does not, as the test decides.
import { expect, test } from "vitest";
import { ClusterError, type NodeCalls } from "#cluster";
import { partitionReplyCodec } from "#core/records/reply-codec";
import type { PartitionReply } from "#runtime/partition/index";
import { encodeLeaderResponse } from "#runtime/partition/routing/call-codec";
import { LeaderDirectory } from "#runtime/partition/routing/leader-directory";
import { LeaderRoute } from "#runtime/partition/routing/leader-route";
import { SimWorld } from "../../../../simulation/sim-world.ts";

const ignore = () => undefined;
const ANSWER = encodeLeaderResponse(partitionReplyCodec, { kind: "accepted" });

function create() {
  const world = new SimWorld(1);
  const { clock, scheduler } = world.process();
  const leader = { answer: Promise.withResolvers<Uint8Array>() };
  const route = new LeaderRoute({
    nodeId: 1,
    clock,
    calls: { call: () => leader.answer.promise } as unknown as NodeCalls,
    directory: new LeaderDirectory({ nodeId: 1, scheduler, nodesOf: () => [2], replicaOf: ignore }),
    observer: {
      onForwarded: ignore,
      onForwardFinished: ignore,
      onRerouted: ignore,
      onLeaderFound: ignore,
      onServed: ignore,
    },
    processor: ignore,
    isClosed: () => false,
  });
  const call = (isRepeated = false) =>
    route
      .run<PartitionReply>({
        partitionId: 0,
        service: "request",
        codec: partitionReplyCodec,
        runHere: () => Promise.reject(new Error("This node has no replica")),
        payload: () => new Uint8Array(0),
        onRepeated: ignore,
        isRepeated,
        callBytes: 256 * 2 ** 20,
      })
      .then(
        ({ kind }) => kind,
        ({ code }) => code,
      );
  return { world, leader, call };
}

test("calls that a leader has taken outlast an election, however much waits", async () => {
  const { world, leader, call } = create();
  const takenElsewhere = [call(), call()];
  await world.runFor(10_000);

  leader.answer.reject(new ClusterError("NODE_UNREACHABLE", "It is down"));
  await world.runFor(10);
  const [takenHere, fresh] = [call(true), call()];
  await world.runFor(1_000);
  leader.answer = Promise.withResolvers();
  leader.answer.resolve(ANSWER);

  const outcomes = await world.settle(Promise.all([...takenElsewhere, takenHere, fresh]));
  expect(outcomes).toEqual(["accepted", "accepted", "accepted", "PARTITION_UNAVAILABLE"]);
});

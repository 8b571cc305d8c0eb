import { expect, test } from "vitest";
import type { Cluster } from "#cluster";
import { fetchSameMachineConditions } from "#node/health/neighbours";

/** What probes of Kubernetes wait for an answer, unless told otherwise. */
const PROBE_MS = 1_000;

test("a node that hangs does not hold up probes of its neighbour", async () => {
  const asked: number[] = [];
  const nodeOf = (nodeName: string, nodeId: number) => ({
    nodeName,
    nodeId,
    machine: "box",
    isAlive: true,
  });
  const nodes = [nodeOf("box", 1), nodeOf("box.2", 2)];
  const cluster = {
    membership: { self: nodes[0], nodes: () => nodes },
    calls: {
      call: async (_target: object, _question: Uint8Array, options: { timeoutMs: number }) => {
        asked.push(options.timeoutMs);
        throw new Error("The node does not answer");
      },
    },
  };

  expect(await fetchSameMachineConditions(cluster as unknown as Cluster)).toEqual([]);
  expect(asked).toHaveLength(1);
  expect(asked[0]).toBeLessThan(PROBE_MS);
});

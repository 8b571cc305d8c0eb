// Three real nodes, of which two cannot reach each other: every key is called through every node.
// Needs the built server; prints a line of JSON for each way to break the link.
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { backOff } from "../../fixtures/back-off.ts";
import { explainUsage } from "../../fixtures/usage-error.ts";
import { Client } from "./client.ts";
import { TestCluster } from "./cluster.ts";
import { keyIn } from "./keys.ts";
import { createNetwork, enterNamespaces } from "./network.ts";

const NODES = 3;
const PARTITIONS = 12;
/** A bound for hangs, not for speed. */
const PATIENCE_MS = 50_000;
const LOOK_MS = 100;
const CUTS = {
  "one way": [[0, 1]],
  "both ways": [
    [0, 1],
    [1, 0],
  ],
} as const;

interface Health {
  readonly problems: readonly { readonly code: string }[];
}

async function main(): Promise<number> {
  const code = enterNamespaces();
  if (code !== undefined) return code;
  const network = await createNetwork(NODES);
  if (!network.canCut) {
    process.stdout.write("nothing can be cut here: needs unshare\n");
    return 0;
  }
  const options = {
    target: "stet",
    network,
    nodeCount: NODES,
    partitionCount: PARTITIONS,
  } as const;
  const cluster = await TestCluster.start(options);
  try {
    await cluster.deploy();
    await cluster.spreadLeaders();
    await callAll(cluster, 1);
    let count = 1;
    for (const [way, links] of Object.entries(CUTS)) {
      for (const [from, to] of links) network.cutLink(from, to);
      await problemsWhenTold(cluster, [0, 1]);
      const unserved = await callAll(cluster, ++count);
      const problems = await problemsWhenTold(cluster, [0, 1]);
      process.stdout.write(`${JSON.stringify({ way, unserved, problems })}\n`);
      for (const [from, to] of links) network.healLink(from, to);
      await problemsWhenTold(cluster, []);
      await cluster.waitUntilSettled();
    }
    return 0;
  } finally {
    await cluster.dispose();
    network.close();
  }
}

/** Adds one to a key of every partition through every node; tells what had another result. */
async function callAll({ nodes }: TestCluster, expected: number): Promise<readonly string[]> {
  const calls = nodes.flatMap(({ name, addresses }) =>
    Array.from({ length: PARTITIONS }, async (_, partition) => {
      const key = keyIn(partition, PARTITIONS, name);
      const client = new Client();
      const path = `/Cell/${key}/add`;
      const { ingress } = addresses;
      const outcome = await client.call({ ingress, path, timeoutMs: PATIENCE_MS });
      client.close();
      const text = outcome.kind === "answered" ? outcome.text : outcome.kind;
      return text === String(expected) ? [] : [`${name}, partition ${partition}: ${text}`];
    }),
  );
  return (await Promise.all(calls)).flat();
}

/** What each node says, once only these tell of the broken link, or after too long. */
async function problemsWhenTold(cluster: TestCluster, troubled: readonly number[]) {
  const startedMs = performance.now();
  const giveUpAtMs = startedMs + PATIENCE_MS;
  for (;;) {
    const said = await Promise.all(cluster.nodes.map((_, node) => problemsOf(cluster, node)));
    const isTold = said.every(
      ([, ...codes], node) => codes.join() === (troubled.includes(node) ? "LINK_BROKEN" : ""),
    );
    if (isTold || performance.now() > giveUpAtMs) return said;
    await sleep(LOOK_MS);
    await backOff(startedMs);
  }
}

async function problemsOf({ nodes }: TestCluster, node: number): Promise<readonly string[]> {
  const answer = await fetch(`http://${nodes[node]?.addresses.node}/health`);
  const { problems = [] } = (await answer.json().catch(() => ({}))) as Partial<Health>;
  return [String(answer.status), ...problems.map(({ code }) => code)];
}

process.exitCode = await explainUsage(main);

import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

const ROUNDS = 4;
const NODES = 3;
const CALLS = 6;
/** Places of the nodes when all of them start again after a loss of power. */
const OTHER_ORDER = [2, 0, 1];
/** Nodes start as far apart as that. */
const APART_MS = 1_500;

export const scenario: Scenario = {
  says: "three nodes that name each other and are told nothing else form one cluster",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    const uri = await stage.handlers();
    for (let round = 0; round < (stage.isShort ? 1 : ROUNDS); round++) {
      const ports = await findFreePorts(3 * NODES);
      const addresses = Array.from({ length: NODES }, (_, i) => ports[3 * i + 2]).map(
        (port) => `http://127.0.0.1:${port}`,
      );
      const nodes = await Promise.all(
        addresses.map(async (_, i) => {
          await new Promise((resolve) => setTimeout(resolve, Math.random() * APART_MS));
          const node = await NodeProcess.start({
            name: `node-${i + 1}`,
            ports: ports.slice(3 * i, 3 * i + 3),
            startsUnready: true,
            settings: {
              METADATA_CLIENT__ADDRESSES: JSON.stringify(addresses),
              DEFAULT_REPLICATION: "2",
            },
          });
          stage.onClose(() => node.dispose());
          return node;
        }),
      );
      await Promise.all(nodes.map((node) => node.whenReady()));
      await stage.register(nodes[0] as NodeProcess, uri);

      const first = await count(stage, nodes);
      stage.check("a counter counts on, whichever node is asked", isCounted(first, 1), first);

      await Promise.all(nodes.map((node) => node.end("SIGKILL")));
      for (const place of OTHER_ORDER) {
        nodes[place]?.spawn();
        await new Promise((resolve) => setTimeout(resolve, Math.random() * APART_MS));
      }
      await Promise.all(nodes.map((node) => node.whenReady()));
      const second = await count(stage, nodes);
      const isContinued = isCounted(second, CALLS + 1);
      stage.check("and after all were killed and started in another order", isContinued, second);
      for (const node of nodes) await node.dispose();
    }
  },
};

/** Adds to one counter through each node in turn; the counts that came back. */
async function count(stage: Stage, nodes: readonly NodeProcess[]): Promise<readonly string[]> {
  const counts: string[] = [];
  for (let i = 0; i < CALLS; i++) {
    const node = nodes[i % NODES] as NodeProcess;
    counts.push((await stage.call(node, "Tally/a/add", 1)).text);
  }
  return counts;
}

function isCounted(counts: readonly string[], from: number): boolean {
  return counts.every((text, i) => text === String(from + i));
}

/** Three nodes with the shop, of which one can be killed. */
import { findFreePorts } from "../../../fixtures/free-ports.ts";
import { NodeProcess } from "../../../fixtures/node-process.ts";
import { serveShop } from "./services.ts";

const COUNT = 3;

export interface ThreeNodes {
  readonly nodes: readonly NodeProcess[];
  /** Calls a handler over a node; resolves with the id of the run. */
  send(node: number, path: string, input: unknown): Promise<string>;
  close(): Promise<void>;
}

/**
 * Starts the nodes; resolves when all answer.
 *
 * @param settings that they have beside the usual ones
 */
export async function startThreeNodes(
  settings: Readonly<Record<string, string>> = {},
): Promise<readonly NodeProcess[]> {
  const ports = await findFreePorts(3 * COUNT);
  const places = Array.from({ length: COUNT }, (_, index) => ports.slice(3 * index, 3 * index + 3));
  const addresses = places.map(([, , port]) => `http://127.0.0.1:${port}`);
  const nodes = await Promise.all(
    places.map((own, index) =>
      NodeProcess.start({
        name: `node-${index + 1}`,
        ports: own,
        startsUnready: true,
        settings: {
          AUTO_PROVISION: String(index === 0),
          METADATA_CLIENT__ADDRESSES: JSON.stringify(addresses),
          DEFAULT_REPLICATION: "2",
          ...settings,
        },
      }),
    ),
  );
  await Promise.all(nodes.map((node) => node.whenReady())).catch(async (error: unknown) => {
    await Promise.all(nodes.map((node) => node.dispose()));
    throw error;
  });
  return nodes;
}

/** Resolves when all nodes answer, and know the shop. */
export async function openThreeNodes(): Promise<ThreeNodes> {
  const { server, uri } = await serveShop();
  const nodes = await startThreeNodes();
  const post = async (url: string, json: unknown): Promise<unknown> => {
    const headers = { "content-type": "application/json", accept: "application/json" };
    const answer = await fetch(url, { method: "POST", headers, body: JSON.stringify(json) });
    if (!answer.ok) throw new Error(`${url}: ${answer.status} ${await answer.text()}`);
    return answer.json();
  };
  await post(`${nodes[0]?.admin}/deployments`, { uri });
  return {
    nodes,
    async send(node, path, input) {
      const answer = await post(`${nodes[node]?.ingress}/${path}/send`, input);
      return (answer as { readonly invocationId: string }).invocationId;
    },
    async close() {
      await Promise.all(nodes.map((node) => node.dispose()));
      server.close();
    },
  };
}

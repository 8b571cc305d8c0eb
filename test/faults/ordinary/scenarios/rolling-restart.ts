import { request } from "node:http";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProcess } from "#fixtures/node-process";
import { runStet } from "../run-stet.ts";
import type { Scenario } from "../scenario.ts";
import type { Stage } from "../stage.ts";

const CLIENTS = 8;
/** A balancer asks that often, and stops sending after one bad answer. */
const PROBE_MS = 500;
const POLL_MS = 300;
const BETWEEN_MS = 1_000;

export const scenario: Scenario = {
  says: "clients behind a load balancer notice nothing when nodes restart one after the other",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const nodes = await stage.cluster(3);
    const [first] = nodes as [NodeProcess];
    await stage.register(first, await stage.handlers());
    const whenHealthy = async (node: NodeProcess) => {
      while ((await runStet(node, "cluster", "health")).exitCode !== 0) await sleep(POLL_MS);
    };
    await whenHealthy(first);
    const port = await startBalancer(stage, nodes);
    let isOver = false;
    let count = 0;
    const failures: string[] = [];
    const client = async () => {
      while (!isOver) {
        const failure = await echo(port);
        count++;
        if (failure !== undefined) failures.push(`${new Date().toISOString()} ${failure}`);
      }
    };
    const clients = Array.from({ length: CLIENTS }, client);

    for (const node of nodes) {
      await sleep(BETWEEN_MS);
      await node.end("SIGTERM");
      stage.check(`${node.name} stops gracefully`, node.exitCode === 0, node.exitCode);
      node.spawn();
      await node.whenReady();
      await whenHealthy(node);
    }
    await sleep(BETWEEN_MS);
    isOver = true;
    await Promise.all(clients);

    stage.check("no call fails", failures.length === 0, failures.slice(0, 5));
    stage.note("calls", count, "");
  },
};

/** Calls a handler over a connection of its own. Returns what went wrong. */
function echo(port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const headers = { "content-type": "application/json" };
    const options = { port, method: "POST", path: "/Handlers/echo", agent: false, headers };
    const call = request(options, async (response) => {
      let text = "";
      try {
        for await (const chunk of response) text += chunk;
        resolve(text === '"hello"' ? undefined : `${response.statusCode} ${text}`);
      } catch (error) {
        resolve(String(error));
      }
    });
    call.on("error", (error) => resolve(String(error)));
    call.end('"hello"');
  });
}

/** Gives each connection to the next node whose last probe was good, and never tries another. */
async function startBalancer(stage: Stage, nodes: readonly NodeProcess[]): Promise<number> {
  const good = new Set(nodes);
  const probe = async (node: NodeProcess) => {
    const isGood = await fetch(`${node.node}/health`).then(
      ({ ok }) => ok,
      () => false,
    );
    if (isGood) good.add(node);
    else good.delete(node);
  };
  const timer = setInterval(() => void Promise.all(nodes.map(probe)), PROBE_MS);
  let turn = 0;
  const server = createServer((near: Socket) => {
    const [...targets] = good;
    const target = targets[turn++ % targets.length];
    const far = connect(Number(new URL(target?.ingress ?? "").port), "127.0.0.1");
    near.pipe(far).pipe(near);
    near.on("error", () => far.destroy());
    far.on("error", () => near.destroy());
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  stage.onClose(() => {
    clearInterval(timer);
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

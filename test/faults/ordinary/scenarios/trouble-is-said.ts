import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer, type Http2Server, type ServerHttp2Session } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { createEndpointHandler, service } from "@restatedev/restate-sdk";
import type { NodeProcess } from "#fixtures/node-process";
import type { Scenario } from "../scenario.ts";

const STET = fileURLToPath(new URL("../../../../src/cli/launcher.js", import.meta.url));
const CODE = "DEPLOYMENT_UNREACHABLE";
const POLL_MS = 200;

const greeter = service({
  name: "Greeter",
  handlers: { greet: async (_: unknown, name: string) => `Hello ${name}` },
});

/** Serves the deployment on a port, 0 for any; `stop` also ends the connections that are open. */
async function serve(port: number) {
  const handler = createEndpointHandler({ services: [greeter], logger: () => {} });
  const server: Http2Server = createServer(handler);
  const sessions = new Set<ServerHttp2Session>();
  server.on("session", (session) => sessions.add(session));
  await once(server.listen(port, "127.0.0.1"), "listening");
  const stop = (): void => {
    server.close();
    for (const session of sessions) session.destroy();
  };
  return { port: (server.address() as AddressInfo).port, stop };
}

/** Everything that says how the node is, as text. */
async function everywhere({ node }: NodeProcess): Promise<Record<string, string>> {
  const read = async (path: string) => await (await fetch(`${node}${path}`)).text();
  const metrics = await read("/metrics");
  let command: string;
  try {
    command = execFileSync(STET, ["cluster", "health", "-s", node], { encoding: "utf8" });
  } catch (error) {
    command = String((error as { readonly stdout?: string }).stdout);
  }
  return {
    health: await read("/health"),
    metric: metrics.match(new RegExp(`stet_condition\\{.*${CODE}.*\\} \\d`))?.[0] ?? "none",
    command,
  };
}

export const scenario: Scenario = {
  says: "a deployment that is gone while calls wait is named everywhere, until it is back",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const node = await stage.node();
    const first = await serve(0);
    await stage.register(node, `http://127.0.0.1:${first.port}`);
    const before = await everywhere(node);
    stage.check("all is well at first", before["command"]?.trim() === "healthy", before);

    first.stop();
    const call = stage.call(node, "Greeter/greet", "you");
    while (!(await everywhere(node))["health"]?.includes(CODE)) await sleep(POLL_MS);
    const during = await everywhere(node);
    stage.check("the metric is 1", during["metric"]?.endsWith(" 1") === true, during["metric"]);
    const isNamed = /^degraded\n.*deployment dp_.*cannot be reached/.test(during["command"] ?? "");
    stage.check("the command names the deployment", isNamed, during["command"]);

    const second = await serve(first.port);
    stage.onClose(second.stop);
    const { text } = await call;
    stage.check("the call gets its answer", text === '"Hello you"', text);
    const after = await everywhere(node);
    stage.check("and all is well again", after["command"]?.trim() === "healthy", after);
    const lines = node.log.split("\n").filter((line) => line.includes(CODE));
    stage.check("the log has one line about it so far", lines.length === 1, lines);
  },
};

// Clients that give up on calls which never end, with few open files: the next ones are served.
import { createServer, type Http2Server } from "node:http2";
import { type AddressInfo, connect } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { NodeProcess } from "#fixtures/node-process";

const OPEN_FILES = 300;
const CLIENTS = 200;

const service = restate.service({
  name: "Calls",
  handlers: {
    wait: (context: restate.Context) => context.sleep({ hours: 1 }),
    echo: async (_context: restate.Context, text: string) => text,
  },
});

let deployment: Http2Server;
let node: NodeProcess;

beforeAll(async () => {
  deployment = createServer(
    restate.createEndpointHandler({ services: [service], logger: () => {} }),
  );
  await new Promise<void>((resolve) => {
    deployment.listen(0, "127.0.0.1", resolve);
  });
  node = await NodeProcess.start({
    settings: { DEFAULT_NUM_PARTITIONS: "2" },
    wrap: (command) => ["/bin/sh", "-c", `ulimit -n ${OPEN_FILES}; exec "$0" "$@"`, ...command],
  });
  const { port } = deployment.address() as AddressInfo;
  const registered = await post(`${node.admin}/deployments`, { uri: `http://127.0.0.1:${port}` });
  expect(registered.status).toBe(201);
});

afterAll(async () => {
  await node?.dispose();
  deployment?.close();
});

function post(url: string, body: unknown): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
}

/** Calls a handler that does not end, and leaves before the answer. */
function callAndLeave(): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect(Number(new URL(node.ingress).port), "127.0.0.1");
    socket.on("error", () => undefined);
    socket.on("close", () => resolve());
    socket.write("POST /Calls/wait HTTP/1.1\r\nhost: a\r\n\r\n", () => {
      setTimeout(() => socket.destroy(), 50);
    });
  });
}

test("calls that clients have given up keep no connection from the next ones", async () => {
  await Promise.all(Array.from({ length: CLIENTS }, callAndLeave));

  await eventually(async () => {
    const calls = Array.from({ length: 10 }, () => post(`${node.ingress}/Calls/echo`, "here"));
    expect((await Promise.all(calls)).map(({ status }) => status)).toEqual(Array(10).fill(200));
  }, 200);
});

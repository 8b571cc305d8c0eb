// A port of a node that is starting, as clients see it.

import { request } from "node:http";
import { connect } from "node:http2";
import { afterEach, beforeEach, expect, test } from "vitest";

import { HttpServer } from "#platform/listener/http-server";
import { Listener } from "#platform/listener/listener";
import { StartupServer } from "#platform/listener/startup-server";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

interface Answer {
  readonly status: number | undefined;
  readonly body: string;
}

let listener: Listener;
let port: number;

beforeEach(async () => {
  const servers = new StartupServer(() => "This node waits for stet-2");
  listener = new Listener({ port: "admin", servers });
  const bound = await listener.listen({ host: "127.0.0.1", port: 0 });
  port = "port" in bound ? bound.port : 0;
});

afterEach(() => listener.close());

async function textOf(chunks: AsyncIterable<unknown>): Promise<string> {
  let text = "";
  for await (const chunk of chunks) text += String(chunk);
  return text;
}

function overHttp1(): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const sent = request({ host: "127.0.0.1", port, path: "/version" }, async (answer) =>
      resolve({ status: answer.statusCode, body: await textOf(answer) }),
    );
    sent.on("error", reject).end();
  });
}

async function overHttp2(): Promise<Answer> {
  const session = connect(`http://127.0.0.1:${port}`);
  const stream = session.request({ ":path": "/version" });
  let status: number | undefined;
  stream.on("response", (headers) => {
    status = headers[":status"];
  });
  const body = await textOf(stream);
  session.close();
  return { status, body };
}

const CLIENTS = [
  ["HTTP/1", overHttp1],
  ["HTTP/2", overHttp2],
] as const;

test.each(CLIENTS)("requests over %s are answered by who comes soon", async (_name, get) => {
  const early = get();
  // Longer than it takes to connect; were it not, the test would show less, and still hold.
  await new Promise((resolve) => setTimeout(resolve, 50));

  const ready = new HttpServer((_request, response, { port: asked }) =>
    response.end(`ready on ${asked}`),
  );
  listener.serve(ready);

  expect(await early).toEqual({ status: 200, body: "ready on admin" });
  expect(await get()).toEqual({ status: 200, body: "ready on admin" });
});

test("an EventSource, which gives up after a 503, is told to come back", async () => {
  const headers = { accept: "text/event-stream" };

  const answer = await fetch(`http://127.0.0.1:${port}/stet/change-feed/events`, { headers });

  expect([answer.status, answer.headers.get("content-type")]).toEqual([200, "text/event-stream"]);
  expect(await answer.text()).toBe("retry: 1000\n\n");
});

test("a command says that the node is starting, and does not blame its address", async () => {
  const variables = { RESTATE_ADMIN_URL: `http://127.0.0.1:${port}` };

  const { noted } = await runCommand("services list", { variables });

  expect(noted).toMatch(/This node waits for stet-2\s+NODE_STARTING/);
});

test.each(CLIENTS)("requests over %s are told what a long start waits for", async (_name, get) => {
  const { status, body } = await get();

  expect(status).toBe(503);
  expect(JSON.parse(body)).toMatchObject({
    code: "NODE_STARTING",
    message: "This node waits for stet-2",
  });
});

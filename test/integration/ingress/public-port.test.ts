// What clients of the port of streams hold is not taken from calls.
import { afterEach, expect, test } from "vitest";
import type { IngressLimits, IngressOptions } from "#api/ingress/index";
import { eventually } from "#fixtures/eventually";
import { RawClient, TestIngress } from "./support.ts";

const LINK = "POST /stet.links/token/resolve HTTP/1.1\r\nhost: a\r\n";
const CALL = "POST /Nobody/greet HTTP/1.1\r\nhost: a\r\ncontent-length: 600\r\n\r\n";
const grant = {
  ...{ kind: "link", action: "resolve", body: "bytes", bytesMax: 1_000 },
  target: { workflow: "Order", key: "7", promise: "paid" },
};
const links = { keys: { verify: () => grant } } as unknown as IngressOptions["links"];
let node: TestIngress;
const clients: RawClient[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.destroy();
  await node.ingress.close(0);
});

/** Starts an ingress, and connects to its public port. */
async function open(limits: Partial<IngressLimits>): Promise<RawClient> {
  node = await new TestIngress({ links }, limits).start();
  const bound = await node.ingress.listen({ host: "127.0.0.1", port: 0 }, "streams");
  return connectTo("port" in bound ? bound.port : 0);
}

function connectTo(port: number): RawClient {
  const client = new RawClient(port);
  clients.push(client);
  return client;
}

test("a callback that stalls takes no place among the calls in flight", async () => {
  (await open({ concurrentRequestsMax: 1 })).send(`${LINK}content-length: 10\r\n\r\n1`);
  await eventually(() => expect(node.ingress.held()).toMatchObject({ requests: 1 }));

  const caller = connectTo(node.port);
  caller.send(CALL + "x".repeat(600));

  expect((await caller.responses(1))[0]?.statusLine).toContain("404");
});

test("nor does its body take the room of their bodies", async () => {
  const part = "x".repeat(900);
  (await open({ bodiesBytesMax: 1_000 })).send(`${LINK}content-length: 901\r\n\r\n${part}`);
  await eventually(() => expect(node.ingress.held()).toMatchObject({ bodyBytes: 900 }));

  connectTo(node.port).send(`${LINK}content-length: 901\r\n\r\n${part}`);

  await eventually(() => expect(node.ingress.held()).toMatchObject({ bodyBytes: 1_800 }));
});

test("a page that calls a handler there can read why that fails", async () => {
  const client = await open({});
  const rest = "/Chat/ask HTTP/1.1\r\nhost: a\r\norigin: http://shop.example\r\n\r\n";

  client.send(`OPTIONS ${rest}POST ${rest}`);

  const headers = { "access-control-allow-origin": "http://shop.example" };
  expect(await client.responses(2)).toMatchObject([
    { statusLine: expect.stringContaining("200"), headers },
    { body: expect.stringContaining("only streams and signed links"), headers },
  ]);
});

test("the port does not serve MCP tools", async () => {
  const client = await open({});

  client.send("POST /stet.mcp HTTP/1.1\r\nhost: a\r\ncontent-length: 0\r\n\r\n");

  expect((await client.responses(1))[0]?.body).toContain("only streams and signed links");
});

test("a body of unknown length is refused as soon as it passes the bound of its link", async () => {
  const client = await open({});

  client.send(`${LINK}transfer-encoding: chunked\r\n\r\n7d0\r\n${"x".repeat(2_000)}\r\n`);

  expect((await client.responses(1))[0]?.body).toContain("at most 1000 bytes");
});

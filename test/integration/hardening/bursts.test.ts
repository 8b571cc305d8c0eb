// Bursts of large calls at one node with default settings. No later traffic helps them to end.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";

const chat = restate.object({
  name: "Chat",
  handlers: {
    answer: async (context: restate.ObjectContext, characters: number) => {
      context.set("history", "x".repeat(characters));
      return await context.run("ask the model", () => context.key);
    },
    read: async (_context: restate.ObjectContext, text: string) => text.length,
  },
});
const deployment = createServer(restate.createEndpointHandler({ services: [chat], logger() {} }));
let node: NodeProcess;

beforeAll(async () => {
  await once(deployment.listen(0, "127.0.0.1"), "listening");
  node = await NodeProcess.start();
  const { port } = deployment.address() as AddressInfo;
  await post(`${node.admin}/deployments`, { uri: `http://127.0.0.1:${port}` });
});

afterAll(async () => {
  await node.dispose();
  deployment.close();
});

async function post(url: string, body: unknown): Promise<unknown> {
  const headers = { "content-type": "application/json" };
  return (await fetch(url, { method: "POST", headers, body: JSON.stringify(body) })).json();
}

test("40 chats that each save 500 kB and then run a step all end", async () => {
  const keys = Array.from({ length: 40 }, (_, index) => `chat-${index}`);

  const answers = keys.map((key) => post(`${node.ingress}/Chat/${key}/answer`, 500_000));

  expect(await Promise.all(answers)).toEqual(keys);
  expect(node.log).not.toContain("LOST_WAKE_UP");
});

// With its headers, such a call is a large record for the log.
test("calls of just under 64 KiB wait for the log, as larger ones do", async () => {
  const text = "x".repeat(65_500);

  const answers = Array.from({ length: 200 }, () => post(`${node.ingress}/Chat/one/read`, text));

  expect(await Promise.all(answers)).toEqual(Array(200).fill(text.length));
});

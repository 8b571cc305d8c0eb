// Large values through the built server, and a second start on what it left behind.

import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import {
  createEndpointHandler,
  type ObjectContext,
  object,
  type Serde,
  serde,
  service,
} from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { padWithNoise } from "#fixtures/noise";
import { NodeProcess } from "../../fixtures/node-process.ts";

/** More than one attempt may have unapplied, and more than the log keeps in memory. */
const LARGE_CHARACTERS = 3_000_000;
const REQUEST_BYTES_MAX = 32 * 1024 * 1024;

const deployment: Http2Server = createServer(createEndpointHandler({ services: handlers() }));
let node: NodeProcess;

beforeAll(async () => {
  await new Promise<void>((resolve) => deployment.listen(0, "127.0.0.1", resolve));
  node = await NodeProcess.start({ settings: { DEFAULT_NUM_PARTITIONS: "2" } });
  const { port } = deployment.address() as AddressInfo;
  await post(`${node.admin}/deployments`, { uri: `http://127.0.0.1:${port}` });
});

afterAll(async () => {
  await node.dispose();
  deployment.close();
});

describe("a large value", () => {
  test("is the result of a step, and the handler goes on", async () => {
    expect(await call("Large/step", LARGE_CHARACTERS)).toBe(LARGE_CHARACTERS);
  });

  test("is the argument of a call between services", async () => {
    expect(await call("Large/pass", LARGE_CHARACTERS)).toBe(LARGE_CHARACTERS);
  });

  test("of the size of the largest request body comes back", async () => {
    const text = "x".repeat(REQUEST_BYTES_MAX - '""'.length);

    expect(await call("Large/echo", text)).toBe(text);
  });

  test("is a state that survives a kill", async () => {
    await call("LargeState/key/keep", LARGE_CHARACTERS);
    await node.end("SIGKILL");
    node.spawn();
    await node.whenReady();

    expect(await call("LargeState/key/length", null)).toBe(LARGE_CHARACTERS);
  });
});

test("a second server on the same directory says why it cannot start", async () => {
  const second = await NodeProcess.start({ folder: node.folder, startsUnready: true });

  await second.whenEnded();

  expect(second.exitCode).toBe(1);
  expect(second.log).toContain(`is in use by process ${node.pid}`);
});

function handlers() {
  const large = service({
    name: "Large",
    handlers: {
      step: async (context, characters: number) =>
        (await context.run("make", () => padWithNoise("", characters))).length,
      pass: (context, characters: number) =>
        context.genericCall<string, number>({
          service: "Large",
          method: "measure",
          parameter: padWithNoise("", characters),
          inputSerde: serde.json as Serde<string>,
          outputSerde: serde.json as Serde<number>,
        }),
      measure: async (_context, text: string) => text.length,
      echo: async (_context, text: string) => text,
    },
  });
  const state = object({
    name: "LargeState",
    handlers: {
      keep: async (context: ObjectContext, characters: number) =>
        context.set("value", padWithNoise("", characters)),
      length: async (context: ObjectContext) => (await context.get<string>("value"))?.length,
    },
  });
  return [large, state];
}

async function call(path: string, argument: unknown): Promise<unknown> {
  const response = await post(`${node.ingress}/${path}`, argument);
  const text = await response.text();
  return text === "" ? undefined : JSON.parse(text);
}

async function post(url: string, body: unknown): Promise<Response> {
  const response = await fetch(url, {
    method: "POST",
    headers: body === null ? {} : { "content-type": "application/json" },
    ...(body === null ? {} : { body: JSON.stringify(body) }),
  });
  expect(response.ok, `${url}: ${response.status}`).toBe(true);
  return response;
}

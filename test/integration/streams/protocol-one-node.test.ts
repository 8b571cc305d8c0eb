// The Durable Streams protocol on one node. Needs the built server.
import { once } from "node:events";
import { request } from "node:http";
import { json } from "node:stream/consumers";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { NodeProcess } from "#fixtures/node-process";
import { describeConformance, SUITE_SETTINGS } from "./conformance.ts";
import { startNodes } from "./stream-nodes.ts";

const nodes: NodeProcess[] = [];

beforeAll(() => startNodes(nodes, 1, () => SUITE_SETTINGS));
afterAll(() => Promise.all(nodes.map((node) => node.dispose())));

describeConformance(nodes);

const TEXT_TYPE = { "content-type": "text/plain" };

/** The text of the data events of a response. Each event is decoded by itself, as in a browser. */
async function textOf(response: Response): Promise<string> {
  const events = (await response.text()).split("\n\n");
  return events.map((event) => /^event: data\ndata:(.*)/.exec(event)?.[1] ?? "").join("");
}

test("events carry whole characters, wherever appends split them and readers resume", async () => {
  const url = `${nodes[0]?.ingress}/stet.streams/split`;
  const follow = (offset: string | null) => fetch(`${url}?offset=${offset}&live=sse`);
  await fetch(url, { method: "PUT", headers: TEXT_TYPE });
  const text = "aé€😀z";
  const live = [await follow("-1")];
  const offsets: (string | null)[] = [];

  for (const byte of Buffer.from(text)) {
    const body = Uint8Array.of(byte);
    const { headers } = await fetch(url, { method: "POST", headers: TEXT_TYPE, body });
    offsets.push(headers.get("stream-next-offset"));
    live.push(await follow("-1"));
  }
  await fetch(url, { method: "POST", headers: { "stream-closed": "true" } });

  expect(await Promise.all(live.map(textOf))).toEqual(live.map(() => text));
  const resumed = await Promise.all(offsets.map((offset) => follow(offset).then(textOf)));
  expect(resumed.join()).toBe("é€😀z,é€😀z,€😀z,€😀z,€😀z,😀z,😀z,😀z,😀z,z,");
});

test("an append of unknown length is refused as soon as it is too large", async () => {
  const headers = { ...TEXT_TYPE, "transfer-encoding": "chunked" };
  const append = request(`${nodes[0]?.ingress}/stet.streams/long`, { method: "PUT", headers });

  append.write("x".repeat(1024 * 1024 + 1));

  const [response] = await once(append, "response");
  expect(await json(response)).toMatchObject({ message: expect.stringMatching("max-append-size") });
  append.destroy();
});

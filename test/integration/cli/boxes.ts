import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createEndpointHandler, type ObjectContext, object } from "@restatedev/restate-sdk";
import { expect } from "vitest";
import type { NodeProcess } from "../../fixtures/node-process.ts";

const box = object({
  name: "Box",
  options: { journalRetention: 0 },
  handlers: {
    put: async (context: ObjectContext, content: string) => context.set("content", content),
    get: (context: ObjectContext) => context.get<string>("content"),
  },
});

/** Objects whose states are random text, so that a test finds them in a node's table files. */
export class Boxes {
  /** Each fills a block of a table file, and is just too small to be compressed. */
  readonly contents = Array.from({ length: 12 }, () => randomBytes(6_120).toString("base64"));
  readonly #server: Http2Server = createServer(
    createEndpointHandler({ services: [box], logger: () => undefined }),
  );

  /** Serves the handlers, registers them, and stores the contents. */
  static async fill(node: NodeProcess): Promise<Boxes> {
    const boxes = new Boxes();
    await once(boxes.#server.listen(0, "127.0.0.1"), "listening");
    const { port } = boxes.#server.address() as AddressInfo;
    await post(`${node.admin}/deployments`, { uri: `http://127.0.0.1:${port}` });
    await Promise.all(
      boxes.contents.map((text, key) => post(`${node.ingress}/Box/${key}/put`, text)),
    );
    return boxes;
  }

  read(node: NodeProcess): Promise<unknown[]> {
    const read = async (key: number) => JSON.parse(await post(`${node.ingress}/Box/${key}/get`, 0));
    return Promise.all(this.contents.map((_, key) => read(key)));
  }

  /** Flips one bit in each of the first three contents, in the files of a running node. */
  flipBitsIn({ dataFolder }: NodeProcess): void {
    const folder = join(dataFolder, "db");
    let flipped = 0;
    for (const name of readdirSync(folder).filter((each) => each.endsWith(".sst"))) {
      const bytes = readFileSync(join(folder, name));
      const descriptor = openSync(join(folder, name), "r+");
      for (const text of this.contents.slice(0, 3)) {
        const at = bytes.indexOf(text.slice(5_000, 5_016));
        if (at >= 0)
          flipped += writeSync(descriptor, Uint8Array.of(bytes.readUint8(at) ^ 1), 0, 1, at);
      }
      closeSync(descriptor);
    }
    expect(flipped).toBeGreaterThanOrEqual(3);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close();
  }
}

async function post(url: string, json: unknown): Promise<string> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(json) });
  const text = await response.text();
  expect(response.ok, text).toBe(true);
  return text;
}

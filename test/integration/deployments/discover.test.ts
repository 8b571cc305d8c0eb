// Discovery over real connections: answers as gateways and editors leave them.
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { brotliCompressSync, gzipSync, zstdCompressSync } from "node:zlib";
import { afterEach, expect, test } from "vitest";
import { systemScheduler } from "#async/timers";
import { createDiscoverySender } from "#node/deployments/discover";
import { loadConfiguration } from "#platform/config/index";
import { createTransport } from "#runtime/invoker/index";

const { requests } = loadConfiguration({
  environment: { STET_WORKER__INVOKER__ADDITIONAL_REQUEST_HEADERS__X_API_KEY: "key" },
  hostName: "host",
  readFile: () => "",
}).configuration.invoker;
const options = { identity: undefined, ...requests, scheduler: systemScheduler };
const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

async function discoverFrom(
  answer: (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void,
) {
  const server = createServer();
  server.on("stream", answer);
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  closers.push(() => server.close());
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const discover = createDiscoverySender(() => createTransport({ uri, protocol: "h2" }), options);
  return await discover({ uri, secretUri: undefined, httpVersion: "h2", headers: [] });
}

test("a gateway gets the configured headers, and the name of the cluster", async () => {
  const { body } = await discoverFrom((stream, headers) => {
    stream.respond({ ":status": 200 });
    stream.end(`${headers["x-api-key"]} ${headers["x-restate-cluster-name"]}`);
  });

  expect(Buffer.from(body).toString()).toBe("key localcluster");
});

test.each([
  ["gzip", gzipSync],
  ["br", brotliCompressSync],
  ["zstd", zstdCompressSync],
])("an answer in %s is read, though nobody asked for compression", async (encoding, compress) => {
  const { body } = await discoverFrom((stream) => {
    stream.respond({ ":status": 200, "content-encoding": encoding });
    stream.end(compress("{}"));
  });

  expect(Buffer.from(body).toString()).toBe("{}");
});

test("a compressed answer that becomes too large is refused", async () => {
  const discovering = discoverFrom((stream) => {
    stream.respond({ ":status": 200, "content-encoding": "gzip" });
    stream.end(gzipSync(Buffer.alloc(20 * 1024 * 1024)));
  });

  await expect(discovering).rejects.toMatchObject({ code: "BODY_TOO_LARGE" });
});

test("an error page of any size keeps its status", async () => {
  const { status, body } = await discoverFrom((stream) => {
    stream.on("error", () => undefined);
    stream.respond({ ":status": 500 });
    stream.end(Buffer.alloc(18 * 1024 * 1024, "e"));
  });

  expect(status).toBe(500);
  expect(body.length).toBeLessThanOrEqual(16 * 1024 * 1024);
});

// Discovery over real connections: answers as gateways and editors leave them.
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer as createTcpServer, type Socket } from "node:net";
import { brotliCompressSync, gzipSync, zstdCompressSync } from "node:zlib";
import { afterEach, expect, test } from "vitest";
import { discoverDeployment } from "#api/admin/discovery";
import { systemScheduler } from "#async/timers";
import { createDiscoverySender } from "#node/deployments/discover";
import { loadConfiguration } from "#platform/config/index";
import { createTransport } from "#runtime/invoker/index";
import { FakeClock } from "../admin/admin-harness.ts";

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

/** Discovers a cleartext peer, with retries in virtual time. */
async function discoverPeer(
  onBytes: (socket: Socket, isHttp2: boolean, bytes: Buffer) => void,
  version: "h2" | "http1" = "h2",
) {
  const server = createTcpServer((socket) => {
    socket.on("error", () => undefined);
    socket.once("data", (bytes: Buffer) =>
      onBytes(socket, bytes.toString().startsWith("PRI "), bytes),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  closers.push(() => server.close());
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const clock = new FakeClock();
  const discover = createDiscoverySender(
    ({ httpVersion }) => createTransport({ uri, protocol: httpVersion }),
    options,
  );
  const pause = async (durationMs: number) => {
    clock.timeMs += durationMs;
  };
  return await discoverDeployment(
    { discover, clock, pause },
    { uri, httpVersion: version, additionalHeaders: [] },
    { userAgent: undefined, signal: new AbortController().signal },
  );
}

const HTTP_1_ANSWER = "HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\n\r\n";

test.each<[string, (socket: Socket) => void]>([
  ["closes the connection, as workerd does", (socket) => socket.end()],
  ["resets the connection", (socket) => socket.resetAndDestroy()],
  ["answers 400, as Bun does", (socket) => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n")],
])("--use-http1.1 is advised for an HTTP/1.1 server that %s", async (_, refuse) => {
  const discovering = discoverPeer((socket, isHttp2) => {
    if (isHttp2) refuse(socket);
    else socket.end(HTTP_1_ANSWER);
  });

  await expect(discovering).rejects.toMatchObject({
    restateCode: "META0014",
    message: expect.stringContaining("--use-http1.1"),
  });
});

test("a server of only HTTP/2 gets the advice to leave out --use-http1.1", async () => {
  const http2 = createServer();

  const discovering = discoverPeer((socket, _, bytes) => {
    socket.pause().unshift(bytes);
    http2.emit("connection", socket);
  }, "http1");

  await expect(discovering).rejects.toThrow("register it without --use-http1.1");
});

test("a peer that closes connections of both versions is retried, and TLS is advised", async () => {
  await expect(discoverPeer((socket) => socket.end())).rejects.toMatchObject({
    restateCode: "META0003",
    message: expect.stringContaining("if it speaks TLS, use https:// (tried for 10 s"),
  });
});

test("a server of both versions that starts during discovery is asked over HTTP/2", async () => {
  const http2 = createServer((_, response) => response.writeHead(418).end());
  let hasStarted = false;

  const discovering = discoverPeer((socket, isHttp2, bytes) => {
    if (!isHttp2) socket.end(HTTP_1_ANSWER);
    else if (!hasStarted) socket.end();
    else {
      socket.pause().unshift(bytes);
      http2.emit("connection", socket);
    }
    hasStarted = true;
  });

  await expect(discovering).rejects.toThrow("got status code '418'");
});

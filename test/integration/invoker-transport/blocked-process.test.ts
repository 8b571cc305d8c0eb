// Method: a real HTTP/2 server in a thread, whose event loop is blocked until the test frees it.
import { once } from "node:events";
import { createSecureServer, createServer } from "node:http2";
import { connect, createServer as createTcpServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { Worker } from "node:worker_threads";
import { describe, type TestContext, test } from "vitest";
import { startHttpProxy } from "#fixtures/http-proxy";
import { ProxyRules } from "#platform/outbound/index";
import { createTransport } from "#runtime/invoker/transport/create-transport";
import { PingDeadline } from "#runtime/invoker/transport/ping-deadline";
import type { TransportOptions } from "#runtime/invoker/transport/transport-options";
import { publishName } from "./fleet.ts";
import { LOCALHOST_CERTIFICATE, LOCALHOST_KEY } from "./localhost-certificate.ts";
import { type Peer, Recorder, startHttp2, startRaw } from "./peers.ts";

const TLS = { cert: LOCALHOST_CERTIFICATE, key: LOCALHOST_KEY };
const TIMEOUT_MS = 600;
/** Two pings are missed in this time. */
const BLOCK_MS = 2.5 * TIMEOUT_MS;

const SERVER = `
  const { parentPort, workerData: { gate, callCount, tls } } = require("node:worker_threads");
  const server = require("node:http2")[tls ? "createSecureServer" : "createServer"](tls);
  const streams = [];
  server.on("sessionError", () => {}).on("stream", (stream) => {
    if (streams.push(stream.on("error", () => {})) < callCount) return;
    parentPort.postMessage("blocked");
    Atomics.wait(gate, 0, 0);
    for (const each of streams.filter(({ destroyed }) => !destroyed)) {
      each.respond({ ":status": 200 });
      each.end("done");
    }
  });
  server.listen(0, "127.0.0.1", () => parentPort.postMessage(server.address().port));`;

/** The server blocks once it has this many calls. */
async function startBlockingServer(
  { onTestFinished }: TestContext,
  callCount: number,
  tls?: object,
) {
  const gate = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(SERVER, {
    eval: true,
    workerData: { gate, callCount, tls },
    execArgv: [],
  });
  onTestFinished(async () => void (await worker.terminate()));
  const [port] = (await once(worker, "message")) as [number];
  const free = () => {
    Atomics.store(gate, 0, 1);
    Atomics.notify(gate, 0);
  };
  return { port, free, blocked: once(worker, "message") };
}

/** Passes each connection on to the port that `route` returns. */
function startBalancer(route: () => number): Promise<Peer> {
  return startRaw((socket) => {
    const backend = connect(route(), "127.0.0.1").on("error", () => socket.destroy());
    socket.on("close", () => backend.destroy());
    socket.pipe(backend).pipe(socket);
  });
}

describe.concurrent.each([
  ["http", "own"],
  ["http", "node"],
  ["grpc", "own"],
] as const)("%s with the %s client", (scheme, http2Client) => {
  function callerOf(port: number, context: TestContext, more: Partial<TransportOptions> = {}) {
    const transport = createTransport(
      { uri: `${scheme}://127.0.0.1:${port}`, protocol: "h2" },
      { http2Client, keepAliveIntervalMs: 100, keepAliveTimeoutMs: TIMEOUT_MS, ...more },
    );
    context.onTestFinished(() => transport.close());
    return (isPatient = false) => {
      const recorder = new Recorder();
      transport.open({ method: "POST", path: "/", headers: [], isPatient }, recorder).end();
      return recorder;
    };
  }

  test("a blocked process keeps its calls, and new ones name the cause", async (context) => {
    const server = await startBlockingServer(context, 3);
    const call = callerOf(server.port, context);
    const calls = [call(), call(), call()];
    await server.blocked;
    const late = callerOf(server.port, context, { connectTimeoutMs: TIMEOUT_MS })();

    await Promise.all([late.over(), sleep(BLOCK_MS)]);
    server.free();
    await Promise.all(calls.map((each) => each.over()));

    context
      .expect(calls.map(({ body, error }) => error?.message ?? `${body}`))
      .toEqual(["done", "done", "done"]);
    context.expect(late.error?.message).toContain("a step blocks its process");
  });

  test("behind a balancer, only a patient call outlasts a missed ping", async (context) => {
    const server = await startBlockingServer(context, 2);
    const other = await startHttp2((stream) =>
      stream.respond({ ":status": 204 }, { endStream: true }),
    );
    let port = server.port;
    const balancer = await startBalancer(() => port);
    context.onTestFinished(async () => void (await Promise.all([balancer.stop(), other.stop()])));
    const call = callerOf(balancer.port, context, { connectionsMax: 1 });
    const [ordinary, patient] = [call(), call(true)];
    await server.blocked;
    port = other.port;

    await ordinary.over();
    await sleep(1.5 * TIMEOUT_MS);
    server.free();
    await patient.over();
    const next = call();
    await next.over();

    context.expect(ordinary.error?.code).toBe("KEEP_ALIVE_TIMEOUT");
    context
      .expect(ordinary.error?.message)
      .toMatch(/http2-keep-alive-timeout.*step may have blocked/);
    context.expect([patient.error, patient.status, next.status]).toEqual([undefined, 200, 204]);
  });

  test("a call fails once the address of a silent peer accepts nothing", async (context) => {
    const server = await startBlockingServer(context, 1);
    const balancer = await startBalancer(() => server.port);
    context.onTestFinished(() => balancer.stop());
    const call = callerOf(balancer.port, context)();
    await server.blocked;
    await sleep(BLOCK_MS);
    context.expect(call.error).toBeUndefined();

    balancer.stopListening();
    await call.over();

    context.expect(call.error?.code).toBe("KEEP_ALIVE_TIMEOUT");
  });
});

test.for(["own", "node"] as const)(
  "the %s client leaves a hung worker once another address of its name answers",
  async (http2Client, context) => {
    const hung = await startBlockingServer(context, 1);
    const addresses = ["127.0.0.1"];
    publishName("hung.test", addresses);
    const transport = createTransport(
      { uri: `http://hung.test:${hung.port}`, protocol: "h2" },
      { http2Client, keepAliveIntervalMs: 100, keepAliveTimeoutMs: TIMEOUT_MS },
    );
    context.onTestFinished(() => transport.close());
    const call = (isPatient: boolean) => {
      const recorder = new Recorder();
      transport.open({ method: "POST", path: "/", headers: [], isPatient }, recorder).end();
      return recorder;
    };
    const first = call(false);
    await hung.blocked;
    await sleep(BLOCK_MS);
    context.expect(first.error).toBeUndefined();

    const other = createServer((_, response) => response.writeHead(204).end());
    context.onTestFinished(() => void other.close());
    await once(other.listen(hung.port, "127.0.0.2"), "listening");
    addresses.push("127.0.0.2");
    await first.over();
    // A retry that comes late may try to connect to the hung worker first.
    let retry: Recorder;
    do {
      retry = call(true);
      await retry.over();
    } while (retry.error?.code === "CONNECT_TIMEOUT");

    context.expect([first.error?.code, retry.status]).toEqual(["KEEP_ALIVE_TIMEOUT", 204]);
  },
);

test.concurrent.for([
  ["http", "own"],
  ["http", "node"],
  ["https", "own"],
  ["https", "node"],
] as const)(
  "through a tunnel, %s with the %s client waits for a blocked process while the proxy reaches it",
  async ([scheme, http2Client], context) => {
    const server = await startBlockingServer(context, 1, scheme === "https" ? TLS : undefined);
    let port: number | undefined = server.port;
    const proxy = await startHttpProxy(() => port);
    const transport = createTransport(
      { uri: `${scheme}://service.invalid:${port}`, protocol: "h2" },
      {
        http2Client,
        keepAliveIntervalMs: 100,
        keepAliveTimeoutMs: TIMEOUT_MS,
        proxies: new ProxyRules({ all: proxy.url }),
        tls: { certificateAuthorities: [LOCALHOST_CERTIFICATE] },
      },
    );
    context.onTestFinished(() => {
      proxy.close();
      return transport.close();
    });
    const call = new Recorder();
    transport.open({ method: "POST", path: "/", headers: [] }, call).end();
    await server.blocked;
    await sleep(BLOCK_MS);
    context.expect(call.error).toBeUndefined();

    port = undefined;
    await call.over();

    context.expect(call.error?.code).toBe("KEEP_ALIVE_TIMEOUT");
  },
);

test.concurrent.for(["own", "node"] as const)(
  "the %s client uses no idle connection again whose end the peer has not confirmed",
  async (http2Client, context) => {
    const server = await startHttp2((stream) =>
      stream.respond({ ":status": 204 }, { endStream: true }),
    );
    const sockets: Socket[] = [];
    const relay = await startRaw((socket) => {
      const backend = connect(server.port, "127.0.0.1").on("error", () => {});
      sockets.push(socket, backend);
      socket.pipe(backend).pipe(socket);
    });
    const transport = createTransport(
      { uri: `http://127.0.0.1:${relay.port}`, protocol: "h2" },
      { http2Client, idleCloseMs: TIMEOUT_MS },
    );
    context.onTestFinished(async () => {
      await Promise.all([transport.close(), relay.stop(), server.stop()]);
    });
    const call = async () => {
      const recorder = new Recorder();
      transport.open({ method: "POST", path: "/", headers: [] }, recorder).end();
      await recorder.over();
      return recorder.error ?? recorder.status;
    };
    await call();

    for (const socket of sockets) socket.unpipe();
    await sleep(BLOCK_MS);

    context.expect(await call()).toBe(204);
    await context.expect.poll(() => transport.stats().connections).toBe(0);
  },
);

const NEIGHBOURS = {
  "an empty proxy": () => createTcpServer((socket) => socket.resume().end()),
  "an empty proxy that ends TLS": () => createTlsServer(TLS, (socket) => socket.resume().end()),
  "a worker": () => createSecureServer(TLS),
};

test.for([
  ["cleartext", "an empty proxy", true],
  ["TLS", "an empty proxy", true],
  ["TLS", "an empty proxy that ends TLS", true],
  ["TLS", "a worker", false],
] as const)(
  "with %s, beside %s at another address, a silent peer is blocked: %s",
  async ([kind, neighbour, expected], context) => {
    const silent = createTcpServer((socket) => socket.resume().unref());
    const other = NEIGHBOURS[neighbour]();
    await once(silent.listen(0, "127.0.0.1"), "listening");
    const { port } = silent.address() as { port: number };
    await once(other.listen(port, "127.0.0.2"), "listening");
    const socket = kind === "TLS" ? connectTls(port, "127.0.0.1") : connect(port, "127.0.0.1");
    await once(socket, "connect");
    const verdict = Promise.withResolvers<boolean>();
    const deadline = new PingDeadline({
      timeoutMs: TIMEOUT_MS,
      nowMs: () => performance.now(),
      socket: () => socket,
      // The last address refuses connections.
      addresses: () => ["127.0.0.2", "127.0.0.3"],
      onMissed: (_, isBlocked) => verdict.resolve(isBlocked),
    });
    context.onTestFinished(() => {
      deadline.stop();
      socket.destroy();
      for (const server of [silent, other]) server.close();
    });

    deadline.start();

    context.expect(await verdict.promise).toBe(expected);
  },
);

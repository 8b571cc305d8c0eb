/**
 * Measures how soon long calls start after an outage. Their deployment sends the response head only
 * with the result, as behind a buffering proxy, so at first it looks like one that hangs.
 */
import { once } from "node:events";
import { createServer, type Http2Session, type ServerHttp2Stream } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import { bytesField, MESSAGE, message } from "./deployment/encoding.ts";
import { ANSWER } from "./deployment/services.ts";
import { Server, type ServerOptions } from "./servers.ts";

const CALLS = 6_000;
const CALL_MS = 20_000;
const OUTAGE_MS = 45_000;
const RECOVERY_TIMEOUT_MS = 180_000;
const CLIENTS = 50;
const POLL_MS = 200;

const RESULT = Buffer.concat([
  message(MESSAGE.output, [bytesField(14, bytesField(1, ANSWER))]),
  message(MESSAGE.end, []),
]);
const MANIFEST_TYPE = "application/vnd.restate.endpointmanifest.v2+json";
const MANIFEST = JSON.stringify({
  protocolMode: "BIDI_STREAM",
  minProtocolVersion: 5,
  maxProtocolVersion: 5,
  services: [{ name: "Slow", ty: "SERVICE", handlers: [{ name: "work" }] }],
});

interface Run {
  readonly server: ServerOptions;
  readonly deploymentPort: number;
  scaled(count: number): number;
  report(what: string, value: string): void;
}

/** Reports when the first, half and all of the calls have started. Throws if some never do. */
export async function measureSlowRecovery(run: Run): Promise<void> {
  const total = run.scaled(CALLS);
  await using opened = new AsyncDisposableStack();
  const server = opened.adopt(await Server.start(run.server), (each) => each.stop());
  {
    using _ = await serve(run.deploymentPort, new Map());
    await server.register(run.deploymentPort);
  }
  await Promise.all([send(server, total), sleep(OUTAGE_MS)]);
  const starts = new Map<string, number>();
  opened.use(await serve(run.deploymentPort, starts));
  const backAtMs = performance.now();
  while (starts.size < total) {
    if (performance.now() - backAtMs > RECOVERY_TIMEOUT_MS) {
      throw new Error(`only ${starts.size} of ${total} calls have started`);
    }
    await sleep(POLL_MS);
  }
  const times = [...starts.values()].map((atMs) => `${((atMs - backAtMs) / 1_000).toFixed(1)} s`);
  const what = `${total} calls of 20 s after an outage`;
  run.report(`${what}: the first starts after`, String(times[0]));
  run.report(`${what}: half have started after`, String(times[Math.floor(total / 2)]));
  run.report(`${what}: all have started after`, String(times[total - 1]));
}

async function send({ ingressPort }: Server, total: number): Promise<void> {
  const url = `http://127.0.0.1:${ingressPort}/Slow/work/send`;
  let left = total;
  const client = async () => {
    while (left-- > 0) {
      const response = await fetch(url, { method: "POST" });
      const text = await response.text();
      if (!response.ok) throw new Error(`a send got ${response.status}: ${text}`);
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
}

/** Serves the deployment, and notes in `starts` when each invocation first arrives. */
async function serve(port: number, starts: Map<string, number>): Promise<Disposable> {
  const settings = { maxConcurrentStreams: 2 ** 20 };
  const listener = createServer({ maxSessionMemory: 1_000, settings });
  const sessions = new Set<Http2Session>();
  // A server that stops resets its connections and streams.
  listener.on("session", (session) => sessions.add(session.on("error", () => {})));
  listener.on("stream", (stream: ServerHttp2Stream, headers) => {
    stream.on("error", () => {}).resume();
    const respond = (type: string | undefined, body: string | Buffer) => {
      if (stream.destroyed) return;
      stream.respond({ ":status": 200, "content-type": type });
      stream.end(body);
    };
    if (headers[":path"] === "/discover") return respond(MANIFEST_TYPE, MANIFEST);
    // Every SDK answers this path without running a handler.
    if (headers[":path"] === "/health") return respond("text/plain", "");
    const id = String(headers["x-restate-invocation-id"]);
    if (!starts.has(id)) starts.set(id, performance.now());
    setTimeout(respond, CALL_MS, headers["content-type"], RESULT).unref();
  });
  await once(listener.listen(port, "127.0.0.1"), "listening");
  return {
    [Symbol.dispose]() {
      listener.close();
      for (const session of sessions) session.destroy();
    },
  };
}

// What clients of TLS expect of a port, as they have it without TLS.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect as connectPlain, createServer } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { afterEach, beforeEach, expect, test } from "vitest";
import { NOOP_CONDITIONS } from "#base/conditions";
import { portTls } from "#node/ports/port-tls";
import type { StetConfiguration } from "#platform/config/index";
import { HttpServer } from "#platform/listener/http-server";
import { Listener } from "#platform/listener/listener";
import { NodeCertificates } from "#security/tls/certificates";
import { defaultReply, FakeLogger } from "../../unit/api/ingress/support.ts";
import { TestIngress } from "../ingress/support.ts";

const FOLDER = join(import.meta.dirname, "..", "..", "fixtures", "certificates");
const CALL =
  "POST /Echo/echo HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\ncontent-length: 1\r\n\r\n1";

const configuration = {
  tls: {},
  admin: { certificateRoles: {} },
  ingress: {},
} as StetConfiguration;

let server: TestIngress;
let certificates: NodeCertificates;
let nowMs: number;

beforeEach(async () => {
  nowMs = 1_000_000;
  certificates = new NodeCertificates({
    files: {
      certFile: join(FOLDER, "node.crt"),
      keyFile: join(FOLDER, "node.key"),
      caFiles: [],
    },
    refreshIntervalMs: 60_000,
    logger: new FakeLogger(),
    conditions: NOOP_CONDITIONS,
  });
  server = await new TestIngress({
    openTls: () => portTls({ configuration, certificates }, "ingress"),
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
  }).start();
});

afterEach(async () => {
  await server.ingress.close();
  certificates.close();
});

async function open(options: ConnectionOptions = {}): Promise<TLSSocket> {
  const ca = readFileSync(join(FOLDER, "ca.crt"));
  const socket = connect({ host: "localhost", port: server.port, ca, ...options });
  await once(socket, "secureConnect");
  return socket;
}

const heldConnections = () => {
  const { openConnections, silentConnections } = server.ingress.held();
  return { openConnections, silentConnections };
};

test.each(["h2", "http/1.1", "http/1.0"])(
  "a client that speaks only %s is let in",
  async (name) => {
    const socket = await open({ ALPNProtocols: [name] });

    expect(socket.alpnProtocol).toBe(name);
    socket.destroy();
  },
);

test("HTTP/2 needs no protocol to be named, as proxies may leave it out", async () => {
  const servers = new HttpServer((_request, response) => void response.end());
  const tls = portTls({ configuration, certificates }, "admin");
  const admin = new Listener({ port: "admin", servers, tls });
  const bound = await admin.listen({ host: "127.0.0.1", port: 0 });
  for (const port of [server.port, "port" in bound ? bound.port : 0]) {
    const socket = await open({ port });
    const session = connectHttp2("https://localhost", { createConnection: () => socket });
    const request = session.request({ ":path": "/restate/health" });
    const [headers] = await once(request, "response");
    expect(headers[":status"]).toBe(200);
    session.destroy();
  }
  await admin.close();
});

test("a client that closes its side behind its request gets the answer", async () => {
  const { promise: isHalfClosed, resolve: answer } = Promise.withResolvers<void>();
  server.partitions.reply = async (request) => {
    await isHalfClosed;
    return defaultReply(request);
  };
  const socket = await open({ allowHalfOpen: true } as ConnectionOptions);
  socket.end(CALL);
  // The first byte of the answer comes early, to find out whether its client has gone.
  socket.once("readable", () => answer());

  expect(await text(socket)).toMatch(/^HTTP\/1\.1 200 .*\r\n\r\n1$/s);
});

test("a handshake that does not go on counts as silence, as that of a client that says nothing", async () => {
  const spoken = await open();
  spoken.write(CALL);
  await once(spoken, "data");
  const hello = await recordHello();
  const client = connectPlain(server.port, "127.0.0.1").on("error", () => undefined);
  client.write(hello);
  // The server has answered, and waits.
  await once(client, "data");
  expect(heldConnections()).toEqual({ openConnections: 2, silentConnections: 1 });

  client.destroy();
  await expect.poll(heldConnections).toEqual({ openConnections: 1, silentConnections: 0 });
  spoken.destroy();
});

test("load balancers that only look whether TLS is there are noticed", async () => {
  for (let checks = 0; checks < 3; checks++) {
    (await open()).end();
    await expect.poll(heldConnections).toEqual({ openConnections: 0, silentConnections: 0 });
    nowMs += 2_000;
  }

  expect(server.ingress.isWatched()).toBe(true);
});

/** What a client of TLS begins with. */
async function recordHello(): Promise<Buffer> {
  const recorder = createServer().listen(0, "127.0.0.1");
  await once(recorder, "listening");
  const address = recorder.address() as { readonly port: number };
  const client = connect({ port: address.port, host: "127.0.0.1" }).on("error", () => undefined);
  const [socket] = await once(recorder, "connection");
  const [hello] = await once(socket, "data");
  client.destroy();
  recorder.close();
  return hello;
}

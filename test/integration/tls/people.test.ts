// People and programs show certificates on the admin port.
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { NOOP_CONDITIONS } from "#base/conditions";
import { AdminClient } from "#cli/admin/admin-client";
import { portTls } from "#node/ports/port-tls";
import type { StetConfiguration } from "#platform/config/index";
import { HttpServer } from "#platform/listener/http-server";
import { Listener } from "#platform/listener/listener";
import { certificateAuthenticator } from "#security/auth/known-certificates";
import { NodeCertificates } from "#security/tls/certificates";
import { FakeLogger } from "../../unit/api/ingress/support.ts";

const FOLDER = join(import.meta.dirname, "..", "..", "fixtures", "certificates");
const read = (name: string): Buffer => readFileSync(join(FOLDER, name));
const certificateRoles = { "*.ops.test": "operator", "*.stet.test": "admin" } as const;
const configuration = {
  tls: { allowedNames: { nodes: ["*.stet.test"], tools: ["*.ops.test"] } },
  admin: { certificateRoles },
  ingress: {},
} as unknown as StetConfiguration;

let certificates: NodeCertificates;
let listener: Listener;
let port: number;
let nowMs: number;
const expiresAtMs = Date.parse(new X509Certificate(read("operator.crt")).validTo);

beforeEach(async () => {
  certificates = new NodeCertificates({
    files: {
      certFile: join(FOLDER, "node.crt"),
      keyFile: join(FOLDER, "node.key"),
      caFiles: [join(FOLDER, "ca.crt")],
    },
    refreshIntervalMs: 60_000,
    logger: new FakeLogger(),
    conditions: NOOP_CONDITIONS,
  });
  nowMs = Date.now();
  const people = certificateAuthenticator(certificateRoles, {
    nowMs: () => nowMs,
    monotonicMs: () => 0,
  });
  const servers = new HttpServer((_request, response, connection) => {
    response.end(JSON.stringify(people.identify({ headers: {}, connection }) ?? "nobody"));
  });
  listener = new Listener({
    port: "admin",
    servers,
    tls: portTls({ configuration, certificates }, "admin"),
  });
  const bound = await listener.listen({ host: "127.0.0.1", port: 0 });
  port = "port" in bound ? bound.port : 0;
});

afterEach(async () => {
  await listener.close();
  certificates.close();
});

async function askWith(name: string | undefined, options: ConnectionOptions = {}) {
  const own = name === undefined ? {} : { cert: read(`${name}.crt`), key: read(`${name}.key`) };
  const agent = new Agent({ keepAlive: false });
  const place = { host: "localhost", port, ca: read("ca.crt"), agent };
  const asked = request({ ...place, ...own, ...options }).end();
  const [answer] = await once(asked, "response");
  const isResumed = (asked.socket as TLSSocket).isSessionReused();
  return { said: await json(answer), isResumed };
}

test("the names in a certificate give a role, but not to nodes and strangers", async () => {
  const ada = { name: "ada.ops.test", proof: "certificate", roles: ["operator"], expiresAtMs };
  expect((await askWith("operator")).said).toEqual(ada);
  for (const name of [undefined, "node", "stranger"]) {
    expect((await askWith(name)).said).toBe("nobody");
  }
});

test("a certificate proves nothing after its end, and its connection is closed", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const own = { cert: read("operator.crt"), key: read("operator.key"), ca: read("ca.crt") };
  const socket = connect({ host: "localhost", port, ...own }).on("error", () => undefined);
  const closed = new Promise((resolve) => socket.once("close", () => resolve("closed")));
  const ask = () => {
    socket.write("GET / HTTP/1.1\r\nhost: a\r\n\r\n");
    return Promise.race([new Promise((resolve) => socket.once("data", resolve)), closed]);
  };
  expect(`${await ask()}`).toContain("ada.ops.test");

  nowMs = expiresAtMs;
  expect(`${await ask()}`).toContain("nobody");
  vi.advanceTimersByTime(expiresAtMs - Date.now() + 3_600_000);

  expect(await ask()).toBe("closed");
});

test("commands show the certificate that the variables name, however it was saved", async () => {
  const folder = mkdtempSync(join(tmpdir(), "stet-people-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const authority = join(folder, "ca.der");
  writeFileSync(authority, new X509Certificate(read("ca.crt")).raw);
  // As the shell of Windows saves what a program prints.
  const certificate = join(folder, "operator.crt");
  writeFileSync(certificate, `\uFEFF${read("operator.crt")}`, "utf16le");
  const variables = {
    STET_TLS__CERT_FILE: certificate,
    STET_TLS__KEY_FILE: join(FOLDER, "operator.key"),
    STET_TLS__CA_FILES: `${join(FOLDER, "node.crt")}, ${authority}`,
  };
  const client = new AdminClient({
    url: `https://localhost:${port}`,
    token: undefined,
    connectTimeoutMs: 10_000,
    timeoutMs: 10_000,
    skipsTlsVerify: false,
    variables,
  });

  expect(await client.call("/")).toMatchObject({ name: "ada.ops.test" });
});

test("a client that resumes its session is known again", async () => {
  const own = { cert: read("operator.crt"), key: read("operator.key"), ca: read("ca.crt") };
  const socket = connect({ host: "localhost", servername: "localhost", port, ...own });
  const [session] = await once(socket, "session");
  socket.destroy();

  const { said, isResumed } = await askWith("operator", { session });

  expect(isResumed).toBe(true);
  expect(said).toMatchObject({ name: "ada.ops.test" });
});

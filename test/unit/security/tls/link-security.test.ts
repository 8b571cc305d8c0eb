import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect as connectPlain } from "node:net";
import { join } from "node:path";
import {
  connect,
  createServer as createTlsServer,
  type PeerCertificate,
  type TLSSocket,
} from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { createLinkSecurity } from "#security/tls/link-security";
import { RevocationEnforcer } from "#security/tls/revocations";
import { createPeerClassifier } from "#security/tls/trust";

const FOLDER = join(import.meta.dirname, "../../../fixtures/certificates");
const read = (name: string): string => readFileSync(join(FOLDER, name), "utf8");
const ca = [read("ca.crt")];
const credentialsOf = (name: string) => ({
  cert: read(`${name}.crt`),
  key: read(`${name}.key`),
  ca,
});

function securityOf(nodes: readonly string[], tools: readonly string[] = []) {
  return createLinkSecurity({
    certificates: { current: credentialsOf("node") },
    isRequired: false,
    requiresCertificate: true,
    allowedNames: { nodes, tools },
  });
}

/** The connection of a client, as a node has it. */
async function connectionOf(client: string): Promise<TLSSocket> {
  const { promise, resolve } = Promise.withResolvers<TLSSocket>();
  const options = { ...credentialsOf("node"), requestCert: true, rejectUnauthorized: false };
  const server = createTlsServer(options, resolve).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const socket = connect({ port, host: "127.0.0.1", ...credentialsOf(client) });
  socket.on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  return await promise;
}

test("a certificate counts by its names, and by who has issued it", async () => {
  const operator = await connectionOf("operator");
  expect(securityOf(["*"]).trust(operator)).toBe("node");
  expect(securityOf(["ada.*.test"]).trust(operator)).toBe("node");
  expect(securityOf(["ADA.ops.test"]).trust(operator)).toBe("node");
  expect(securityOf([], ["*.ops.test"]).trust(operator)).toBe("tool");
  expect(securityOf(["adaXops.test"], ["ops.test"]).trust(operator)).toEqual({
    refusal: expect.stringContaining("(ada.ops.test"),
  });

  const stranger = await connectionOf("stranger");
  expect(securityOf(["*"]).trust(stranger)).toEqual({
    refusal: expect.stringContaining("its certificate is not accepted"),
  });
  expect(securityOf(["*"]).trust(undefined)).toEqual({ refusal: "it does not use TLS" });
});

test("a certificate that is not for servers belongs to a tool, whatever its name", () => {
  const trust = createPeerClassifier({ nodes: ["*"], tools: [] });
  const certificateFor = (...ext_key_usage: string[]) =>
    ({ subject: { CN: "node-1.stet.test" }, ext_key_usage }) as unknown as PeerCertificate;
  const [forServers, forClients] = ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"] as const;
  expect(trust(certificateFor(forServers, forClients))).toBe("node");
  expect(trust(certificateFor(forClients))).toBe("tool");
});

/** Connects to a node that shows this certificate, under a name. */
async function connectTo(certificate: string, name: string, ...allowed: readonly string[][]) {
  const server = createTlsServer(credentialsOf(certificate)).listen(0, "127.0.0.1");
  server.on("tlsClientError", () => undefined);
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const socket = connectPlain(port, "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  await once(socket, "connect");
  return await securityOf(allowed[0] ?? [], allowed[1]).protect(`https://${name}:${port}`)?.(
    socket,
  );
}

test("a node is talked to if its certificate names its host, or is allowed", async () => {
  await expect(connectTo("node", "node-1.stet.test")).resolves.toBeDefined();
  await expect(connectTo("node", "node-9.stet.test")).rejects.toThrow("does not match");
  await expect(connectTo("node", "node-9.stet.test", ["*.stet.test"])).resolves.toBeDefined();
  // Its neighbours on the machine.
  await expect(connectTo("operator", "127.0.0.1")).resolves.toBeDefined();
  const forTools = connectTo("operator", "127.0.0.1", [], ["*.ops.test"]);
  await expect(forTools).rejects.toThrow("for tools");
  await expect(connectTo("stranger", "127.0.0.1")).rejects.toThrow(/certificate/);
});

test("only addresses that say so are encrypted, unless all have to be", () => {
  expect(securityOf([]).protect("http://node-2:5122")).toBeUndefined();
  const options = {
    certificates: { current: credentialsOf("node") },
    allowedNames: { nodes: [], tools: [] },
  };
  const strict = { ...options, isRequired: true, requiresCertificate: true };
  expect(createLinkSecurity(strict).protect("http://node-2:5122")).toBeDefined();
});

test("an open connection ends when the certificate of its client is revoked", async () => {
  const revocations = new RevocationEnforcer();
  const [operator, node] = [await connectionOf("operator"), await connectionOf("node")];
  const issuedMs = Date.parse(operator.getPeerCertificate().valid_from);
  expect([operator, node].map((each) => revocations.admit(each))).toEqual([true, true]);

  // Only certificates that were issued until then are concerned.
  revocations.update([{ name: "ada.ops.test", atMs: issuedMs - 1 }]);
  expect(operator.destroyed).toBe(false);
  revocations.update([{ name: "ADA.ops.test", atMs: issuedMs }]);
  expect([operator.destroyed, node.destroyed]).toEqual([true, false]);
  const again = await connectionOf("operator");
  expect([revocations.admit(again), again.destroyed]).toEqual([false, true]);
});

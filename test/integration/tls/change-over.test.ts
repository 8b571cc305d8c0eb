// An open cluster becomes a protected one while clients call it, by commands alone; then strangers,
// tools and a revoked node try what nodes may, and the cluster renews its authority.
// Needs the built server.
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import { systemScheduler } from "#async/timers";
import { systemClock, systemRandom } from "#cluster";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { Pace } from "#fixtures/pace";
import { runBuilt } from "#fixtures/run-built";
import { startGreeter } from "#fixtures/sample/greeter";
import { registerSample } from "#fixtures/sample/registration";
import { readTlsCredentials } from "#security/tls/credentials";
import { createLinkSecurity } from "#security/tls/link-security";
import { GrpcNodeTransport } from "#transport";
import { NodesClient } from "../../faults/upgrade/nodes-client.ts";
import { commandsFor } from "../../product/examples/page-commands.ts";
import { silentLogger } from "../cluster/log-store/log-harness.ts";

/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 240_000;
const POLL = { timeout: 60_000, interval: 750 };
const CLIENTS = 4;
/** As docs/certificates.md has them. */
const [CERTIFY = "", ...RENEWAL] = commandsFor("test/integration/tls/change-over.test.ts");

const nodes: NodeProcess[] = [];
const pace = new Pace();
let stopGreeter: () => void;
let folder: string;
let variables: Record<string, string>;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "stet-change-over-"));
  const ports = await findFreePorts(10);
  const addresses = [2, 5, 8].map((index) => `http://127.0.0.1:${ports[index]}`).join(",");
  const settings = {
    METADATA_CLIENT__ADDRESSES: addresses,
    DEFAULT_REPLICATION: "2",
    DEFAULT_NUM_PARTITIONS: "6",
  };
  const started = [1, 2, 3].map((number) => {
    const own = ports.slice(3 * number - 3, 3 * number);
    return NodeProcess.start({ name: `node-${number}`, ports: own, settings });
  });
  nodes.push(...(await Promise.all(started)));
  const sample = ports[9] ?? 0;
  stopGreeter = await startGreeter(sample, () => {});
  expect(await registerSample(first().admin, sample)).toBeUndefined();
  variables = { RESTATE_ADMIN_URL: first().admin };
}, TIMEOUT_MS);

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.dispose()));
  stopGreeter();
  rmSync(folder, { recursive: true, force: true });
});

function first(): NodeProcess {
  return nodes[0] as NodeProcess;
}

/** Runs a command; resolves with what it prints, errors too. */
async function stet(...words: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await runBuilt(words, { cwd: folder, env: variables });
  return exitCode === 0 ? stdout.trim() : stderr;
}

async function restart(node: NodeProcess, settings: Record<string, string>, ...flags: string[]) {
  await pace.during(() => node.end());
  expect(node.exitCode).toBe(0);
  node.spawn(settings, flags);
  await node.whenListening();
}

/** Counts up on all nodes until told to stop; resolves with the number of calls. */
async function callUntil(over: AbortSignal, client: NodesClient, key: string): Promise<number> {
  let calls = 0;
  while (!over.aborted) {
    const path = `/Counter/${key}/add`;
    const { status, text } = await client.ask({ method: "POST", path, body: 1 });
    expect([status, text]).toEqual([200, String(++calls)]);
    await pace.pause();
  }
  return calls;
}

test("clients see no error while all nodes change over", { timeout: TIMEOUT_MS }, async () => {
  const client = new NodesClient(nodes.map(({ ingress }) => new URL(ingress).host));
  const over = new AbortController();
  const keys = Array.from({ length: CLIENTS }, (_, index) => `key-${index}`);
  const calls = Promise.all(keys.map((key) => callUntil(over.signal, client, key)));

  // A restored cluster has such a list before its first certificate, which must not fall under it.
  const revoked = [{ name: first().name, atMs: Date.now() - 2_000 }];
  writeFileSync(join(folder, "revoked.json"), JSON.stringify({ version: 1, revoked }));
  const put = "metadata put access/revoked-certificates --version 0 --file revoked.json --yes";
  expect(await stet(...put.split(" "))).toContain("version 1");
  const { token, ca } = JSON.parse(
    await pace.during(() => stet("access", "init", "--yes", "--json")),
  );
  Object.assign(variables, { RESTATE_AUTH_TOKEN: token, NODE_EXTRA_CA_CERTS: ca });
  await restart(first(), {});
  for (const node of nodes.slice(1)) {
    await restart(node, { JOIN_TOKEN: await stet("access", "invite", node.name) });
  }
  for (const node of nodes) await restart(node, {}, "--production");

  over.abort();
  expect(Math.min(...(await calls))).toBeGreaterThan(10);
  expect(client.errors).toEqual([]);
  client.close();
  variables["RESTATE_ADMIN_URL"] = first().admin.replace("http:", "https:");
  const list = () => stet("nodes", "list");
  await expect.poll(list, POLL).toMatch(/(?:https:.*Alive.*){3}/s);
  const record = await stet("audit", "list", "--json");
  for (const { name } of nodes.slice(1)) {
    expect(record).toMatch(new RegExp(`"operation":"join".*"target":"${name}".*"result":"done"`));
  }
});

test("private keys are for their owner only", () => {
  for (const { folder: data, name } of nodes) {
    const access = join(data, "data", `${name}.access`);
    expect(statSync(access).mode & 0o777).toBe(0o700);
    expect(statSync(join(access, "node.key")).mode & 0o777).toBe(0o600);
  }
});

/** Asks the node port of a node over TLS, with a certificate of `folder` if one is named. */
async function ask(node: NodeProcess, path: string, name?: string): Promise<number | string> {
  const { promise, resolve } = Promise.withResolvers<number | string>();
  const read = (file: string) => readFileSync(join(folder, file));
  const own = name === undefined ? {} : { cert: read(`${name}.crt`), key: read(`${name}.key`) };
  const ca = readFileSync(variables["NODE_EXTRA_CA_CERTS"] ?? "");
  const asked = request(node.node.replace("http:", "https:") + path, { ca, agent: false, ...own });
  asked.on("response", (answer) => resolve(answer.resume().statusCode ?? 0));
  asked.on("error", ({ message }) => resolve(message)).end();
  return await promise;
}

test("a stranger gets nothing from the node port but its health", async () => {
  expect(await ask(first(), "/health")).toBe(200);
  expect(await ask(first(), "/metrics")).toBe(403);
  expect(await ask(first(), "/join")).toBe(404);
  expect((await fetch(`${first().node}/metrics`)).status).toBe(403);
  const port = new URL(first().node).port;
  expect(await stet("nodes", "list", "--address", `https://localhost:${port}`)).toContain(
    "its certificate is not accepted",
  );
});

/** Greets a node as a member, with the certificate of `ada`; resolves with why it is refused. */
async function writeAsNode(address: string): Promise<string> {
  const files = { certFile: join(folder, "ada.crt"), keyFile: join(folder, "ada.key") };
  const caFiles = [variables["NODE_EXTRA_CA_CERTS"] ?? ""];
  const transport = new GrpcNodeTransport({
    identity: {
      clusterName: "test",
      clusterFingerprint: 1n,
      nodeId: 9,
      generation: 1,
      advertisedAddress: "",
    },
    clock: systemClock,
    scheduler: systemScheduler,
    random: systemRandom,
    defer: setImmediate,
    logger: silentLogger,
    security: createLinkSecurity({
      certificates: { current: readTlsCredentials({ ...files, caFiles }) },
      isRequired: true,
      requiresCertificate: false,
      allowedNames: { nodes: [], tools: [] },
    }),
    settings: { connectMs: 60_000 },
  });
  const target = { address, service: "metadata.write" };
  const written = transport.callAddress(target, new Uint8Array(), { timeoutMs: 10_000 });
  const reason = await written.then(String, ({ message }: Error) => message);
  await transport.close();
  return reason;
}

/** Runs a command over the node port of the first node, with a certificate of `folder`. */
async function stetAs(name: string, command: string): Promise<string> {
  const before = variables;
  variables = {
    ...before,
    STET_TLS__CERT_FILE: `${name}.crt`,
    STET_TLS__KEY_FILE: `${name}.key`,
    STET_TLS__CA_FILES: before["NODE_EXTRA_CA_CERTS"] ?? "",
  };
  const address = `https://localhost:${new URL(first().node).port}`;
  const said = await stet(...command.split(" "), "--address", address);
  variables = before;
  return said;
}

/** Runs a command as the manual has it. */
function type(command = ""): Promise<string> {
  return stet(...command.split(" ").slice(1), "--yes");
}

test("a certificate may do what its role allows, and the audit log has its refusals", {
  timeout: TIMEOUT_MS,
}, async () => {
  expect(await type(CERTIFY)).toContain("prometheus.crt and prometheus.key are written");
  await stet("access", "certificate", "board", "--role", "reader");

  expect(await ask(first(), "/metrics", "prometheus")).toBe(200);
  expect(await stetAs("prometheus", "nodes list")).toMatch(/needs the role reader .* has metrics/);
  expect(await stetAs("board", "nodes list")).toMatch(/(?:Alive.*){3}/s);
  expect(await stetAs("board", "metadata get access/tokens")).toContain("needs the role admin");

  const record = () => stet("audit", "list", "--json");
  await expect.poll(record, POLL).toMatch(/^(?=.*"metadata.get")(?=.*"board").*"refused"/m);
  expect(await record()).toMatch(/^(?=.*"create_certificate").*"roles":"metrics"/m);
});

test("a tool gets what is for tools, and loses it at once", { timeout: TIMEOUT_MS }, async () => {
  expect(await stet("access", "certificate", "ada")).toContain("ada.crt and ada.key are written");
  expect(await ask(first(), "/metrics", "ada")).toBe(200);
  expect(await stetAs("ada", "metadata get access/tokens")).toContain("admin");
  const health = () => stet("cluster", "health", "--json");
  // The command prints its results only with the exit code 0.
  await expect.poll(health, POLL).toMatch(/"healthy".*"notices".*where they are admins: ada"/s);
  const address = `https://localhost:${new URL(first().node).port}`;

  // It says that it is a node, and has no certificate for that.
  expect(await writeAsNode(address)).toContain("its certificate is for tools, not for nodes");

  await stet("access", "revoke", "ada", "--certificate", "--yes");
  for (const node of nodes) {
    await expect
      .poll(() => ask(node, "/metrics", "ada"), POLL)
      .toMatch(/hang up|ECONNRESET|disconnected/);
  }
  await expect.poll(health, POLL).toMatch(/^(?!.*where they are admins).*"health": "healthy"/s);
  const forget = ["access", "forget-revocations", "--older-than", "400d", "--yes"];
  expect(await stet(...forget)).toBe("No revocation is that old");
});

test("a revoked node is cut off at once, and gets in again when it is invited", {
  timeout: TIMEOUT_MS,
}, async () => {
  const last = nodes[2] as NodeProcess;
  const status = () => stet("nodes", "list");
  await stet("access", "revoke", last.name, "--certificate", "--yes");
  await expect.poll(status, POLL).toMatch(/node-3 .*(?:Dead|Down|Lost)/);

  const token = await stet("access", "invite", last.name);
  await last.end("SIGKILL");
  last.spawn({ JOIN_TOKEN: token }, ["--production"]);
  await expect.poll(status, POLL).toMatch(/(?:Alive.*){3}/s);
});

test("clients see no error while the authority is renewed, with a node down in between", {
  timeout: TIMEOUT_MS,
}, async () => {
  const [renew, change, retire, status] = RENEWAL;
  const last = nodes[2] as NodeProcess;
  await expect.poll(() => stet("cluster", "health"), POLL).toBe("healthy");
  const client = new NodesClient(nodes.map(({ ingress }) => new URL(ingress).host));
  const over = new AbortController();
  const calls = callUntil(over.signal, client, "renewal");

  await pace.during(() => last.end());
  expect(await pace.during(() => type(renew))).toMatch(
    /Not all nodes have taken this step: "node-3"/,
  );
  expect(await type(change)).toMatch(/Not all nodes trust the new authority: "node-3"/);
  last.spawn({}, ["--production"]);
  await expect.poll(() => type(status), POLL).toMatch(/(?:up to date.*){3}/s);
  expect(await pace.during(() => type(change))).toMatch(
    /authority 2 +issues.*old certificates: board, prometheus/s,
  );
  expect(await ask(last, "/metrics", "prometheus")).toBe(200);

  await stet("access", "certificate", "scraper", "--role", "metrics");
  expect(await type(retire)).toContain("of the old authority: board, prometheus");
  const read = (file: string) => readFileSync(join(folder, file));
  const caFile = variables["NODE_EXTRA_CA_CERTS"] ?? "";
  const old = { cert: read("board.crt"), key: read("board.key"), ca: readFileSync(caFile) };
  const open = connect({ host: "127.0.0.1", port: Number(new URL(last.node).port), ...old });
  await once(open.resume(), "session");
  const ended = new Promise((resolve) => open.on("error", () => undefined).on("close", resolve));
  await pace.during(async () => {
    expect(await type(`${retire} --force`)).toMatch(/(?:up to date.*){3}/s);
    await ended;
  });

  over.abort();
  expect(await calls).toBeGreaterThan(10);
  expect(client.errors).toEqual([]);
  client.close();
  expect(new X509Certificate(readFileSync(caFile)).subject).toBe("CN=Stet authority 2");
  for (const node of nodes) {
    expect(await ask(node, "/metrics", "prometheus")).toBe(403);
    expect(await ask(node, "/metrics", "scraper")).toBe(200);
  }
  await restart(last, {}, "--production");
  await expect.poll(() => stet("cluster", "health"), POLL).toBe("healthy");
  expect(await stet("audit", "list", "--json")).toMatch(/"retire_authority".*"result":"done"/);
});

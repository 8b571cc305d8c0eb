// Handlers that no node can reach: `stet connect` takes their calls. Needs the built server.
import { type ChildProcess, type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Http2Server } from "node:http2";
import { type AddressInfo, createConnection, createServer as createTcpServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setImmediate as nextTurn } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { createConnectCommand } from "#cli/connect-command";
import type { ReleaseList, ReleaseReply } from "#core/api-types/releases";
import { findFreePorts } from "#fixtures/free-ports";
import { askedFor, startHttpProxy } from "#fixtures/http-proxy";
import { balanceRequests } from "#fixtures/load-balancer";
import { NodeProcess } from "#fixtures/node-process";
import { connectHandlers } from "#libraries/endpoint/connect";
import { grpcProxyRules } from "#platform/outbound/index";
import {
  LOCALHOST_CERTIFICATE,
  LOCALHOST_KEY,
} from "../invoker-transport/localhost-certificate.ts";
import { TwoSteps } from "./two-steps.ts";

const STET = fileURLToPath(new URL("../../../src/cli/launcher.js", import.meta.url));

const folder = mkdtempSync(join(tmpdir(), "stet-dial-in-"));
const authority = join(folder, "authority.pem");
let node: NodeProcess;
let handlers: Http2Server;
let newHandlers: Http2Server;
let port: number;
let newPort: number;
const connectors: ChildProcess[] = [];
/** Whether the next test goes on with the same connectors. */
let isShared = false;

/** Handlers that run at once. */
const CROWD = 50;
let arrived = 0;
let allThere = Promise.withResolvers<void>();

const away = restate.service({
  name: "Away",
  handlers: {
    echo: async (_context: restate.Context, value: unknown): Promise<unknown> => value,
    repeat: async (_context: restate.Context, size: number): Promise<string> => "x".repeat(size),
    steps: async (context: restate.Context, count: number): Promise<number> => {
      let sum = 0;
      for (let step = 0; step < count; step++) sum += await context.run(`step ${step}`, () => step);
      await context.sleep(20);
      return sum;
    },
    /** Ends once all of them run. */
    meet: async (): Promise<boolean> => {
      arrived += 1;
      if (arrived === CROWD) allThere.resolve();
      await allThere.promise;
      return true;
    },
  },
});

/** The same with one handler more. */
const awayAnew = restate.service({
  name: "Away",
  metadata: { "stet.limits": "away" },
  handlers: {
    echo: async (_context: restate.Context, value: unknown): Promise<unknown> => value,
    repeat: async (_context: restate.Context, size: number): Promise<string> => "x".repeat(size),
    steps: async (_context: restate.Context, count: number): Promise<number> => count,
    meet: async (): Promise<boolean> => true,
    added: async (): Promise<string> => "here",
  },
});

async function serve(
  service: restate.ServiceDefinition<string, unknown>,
  at: number,
): Promise<Http2Server> {
  const server = createServer(
    restate.createEndpointHandler({ services: [service], logger: () => {} }),
  );
  await new Promise<void>((resolve) => server.listen(at, "127.0.0.1", resolve));
  return server;
}

beforeAll(async () => {
  [port = 0, newPort = 0] = await findFreePorts(2);
  handlers = await serve(away, port);
  newHandlers = await serve(awayAnew, newPort);
  node = await NodeProcess.start({
    settings: {
      INGRESS__DIAL_IN_SECRET: "open sesame",
      INGRESS__HTTP2_MAX_CONCURRENT_STREAMS: "20",
    },
  });
});

function killConnectors(): void {
  for (const connector of connectors.splice(0)) connector.kill("SIGKILL");
}

afterEach(() => {
  if (!isShared) killConnectors();
});

afterAll(async () => {
  await node?.dispose();
  handlers?.close();
  newHandlers?.close();
  rmSync(folder, { recursive: true });
});

/** Starts `stet connect`; resolves with what it has printed once it says such a thing, or ended. */
async function connect(
  secret: string,
  expected: string,
  {
    at = port,
    to = new URL(node.ingress).host,
    admin = node.admin,
    environment = {},
    name = "away",
  } = {},
): Promise<string> {
  const words = ["connect", `http://127.0.0.1:${at}`, "--to", to, "--admin", admin];
  const connector = spawn(STET, [...words, "--name", name, "--secret", secret], {
    env: { ...process.env, ...environment },
  });
  connectors.push(connector);
  let text = "";
  return await new Promise((resolve) => {
    const hear = (chunk: Buffer): void => {
      text += chunk.toString();
      if (text.includes(expected)) resolve(text);
    };
    connector.stdout.on("data", hear);
    connector.stderr.on("data", hear);
    connector.on("exit", (code) => resolve(`${text}exit ${code}`));
  });
}

async function call(path: string, body: unknown): Promise<unknown> {
  const response = await fetch(`${node.ingress}/Away/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  return await response.json();
}

test("the secret decides who may take calls", async () => {
  expect(await connect("guess", "trying again")).toContain("ingress.dial-in-secret");
});

test("long results pass a proxy that takes no more than 1 MiB in a request", async () => {
  const certificate = { cert: LOCALHOST_CERTIFICATE, key: LOCALHOST_KEY };
  const proxy = await balanceRequests(certificate, [node.ingress]);
  const environment = { SSL_CERT_FILE: authority };
  writeFileSync(authority, LOCALHOST_CERTIFICATE);
  await connect("open sesame", "serve as", { to: `https://localhost:${proxy.port}`, environment });

  const sizes = [900_000, 1_100_000, 10_000_000, ...Array<number>(20).fill(1_500_000)];
  const answers = await Promise.all(sizes.map((size) => call("repeat", size)));

  expect(answers.map((answer) => String(answer).length)).toEqual(sizes);
  proxy.close();
});

test("a proxy that refuses a further connection is asked again once a second", async () => {
  const REFUSING_SECONDS = 3;
  let connections = 0;
  let refusals = 0;
  let untilMs = 0;
  const proxy = createTcpServer((client) => {
    connections += 1;
    if (connections === 2) untilMs = performance.now() + REFUSING_SECONDS * 1_000;
    if (performance.now() < untilMs) {
      refusals += 1;
      return void client.destroy();
    }
    const server = createConnection(Number(new URL(node.ingress).port), "127.0.0.1");
    client.on("error", () => server.destroy()).pipe(server);
    server.on("error", () => client.destroy()).pipe(client);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    proxy.close();
    [arrived, allThere] = [0, Promise.withResolvers()];
  });
  const to = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  await connect("open sesame", "serve as", { to });

  const answers = await Promise.all(Array.from({ length: CROWD }, () => call("meet", null)));

  expect(answers).toEqual(Array(CROWD).fill(true));
  // The gRPC library may try a second time before it reports the failure.
  expect(refusals).toBeGreaterThan(0);
  expect(refusals).toBeLessThanOrEqual(2 * REFUSING_SECONDS);
});

describe("with one process", () => {
  let said: string;

  beforeAll(async () => {
    said = await connect("open sesame", "serve as");
    isShared = true;
  });

  afterAll(() => {
    isShared = false;
    killConnectors();
  });

  test("handlers that have dialled in take calls, small and large", async () => {
    expect(said).toContain('serve as "away"');

    const large = "ä".repeat(1_000_000);
    expect(await call("echo", large)).toBe(large);
    expect(await call("steps", 10)).toBe(45);
  });

  test("handlers that have dialled in take many calls at once", async () => {
    const calls = Array.from({ length: 500 }, (_, index) => call("echo", index));
    expect(await Promise.all(calls)).toEqual(calls.map((_, index) => index));
  });

  test("more handlers run at once than a connection has streams", async () => {
    const calls = Array.from({ length: CROWD }, () => call("meet", undefined));

    expect(await Promise.all(calls)).toEqual(Array(CROWD).fill(true));
  });

  // This test ends the shared process, so it comes last.
  test("calls go on when another process takes the place of one that is gone", async () => {
    const slow = Array.from({ length: 20 }, () => call("steps", 50));
    killConnectors();
    await connect("open sesame", "serve as");

    expect(await Promise.all(slow)).toEqual(Array(20).fill(1_225));
  });
});

test("handlers that only one of two processes has are called there, from its start on", async () => {
  await connect("open sesame", "serve as");
  const said = await connect("open sesame", "serve as", { at: newPort });

  expect(said).toContain("Registered Away");
  const calls = Array.from({ length: 40 }, () => call("added", undefined));
  expect(await Promise.all(calls)).toEqual(Array(40).fill("here"));
});

test("connecting handlers are warned of metadata that has no effect", async () => {
  const said = await connect("open sesame", "did you mean", { at: newPort });

  expect(said).toMatch(/"stet.limits" of the service Away is unknown.*stet.limit\?/);
});

test("handlers find a node whose name only an HTTP proxy can resolve", async () => {
  const portOf = (url: string) => Number(new URL(url).port);
  const ports = new Map([
    ["stet.invalid:8080", portOf(node.ingress)],
    ["stet.invalid:9070", portOf(node.admin)],
  ]);
  const proxy = await startHttpProxy((target) => ports.get(target));
  const environment = { HTTP_PROXY: proxy.url };

  const said = await connect("open sesame", "serve as", {
    at: newPort,
    to: "stet.invalid:8080",
    admin: "http://stet.invalid:9070",
    environment,
  });
  expect(said).toContain("serve as");
  expect(said).not.toContain("does not answer");
  expect(await call("echo", "through the proxy")).toBe("through the proxy");
  expect(proxy.asked).toContain(askedFor("CONNECT stet.invalid:8080"));
  proxy.close();
});

test("nodes of this machine are reached without a proxy", async () => {
  const proxy = await startHttpProxy(() => undefined);
  const environment = { http_proxy: proxy.url, https_proxy: proxy.url };

  const said = await connect("open sesame", "serve as", { at: newPort, environment });

  expect(said).toContain("serve as");
  expect(proxy.asked).toEqual([]);
  proxy.close();
});

/** Runs the command in this process, which is cheaper, until it serves or has ended. */
async function start(at: number, flags: string) {
  const stopping = new AbortController();
  const serving = Promise.withResolvers<void>();
  const run = { said: "", exitCode: undefined as number | undefined, stop };
  const print = (line: string): void => {
    run.said += `${line}\n`;
    if (line.includes("serve as")) serving.resolve();
  };
  const around = { print, warn: print, proxies: grpcProxyRules({}), signal: stopping.signal };
  const words = [`127.0.0.1:${at}`, "--to", node.ingress, "--admin", node.admin];
  const ended = createConnectCommand(async (request) => {
    run.exitCode = await connectHandlers({ ...request, ...around });
  }).parseAsync([...words, "--secret", "open sesame", ...flags.split(" ")], { from: "user" });
  async function stop(): Promise<void> {
    stopping.abort();
    await ended;
  }
  onTestFinished(stop);
  await Promise.race([serving.promise, ended]);
  return run;
}

describe("a process that stops", () => {
  async function serveAs(steps: TwoSteps, worker: string): Promise<number> {
    const [at = 0] = await findFreePorts(1);
    const server = await serve(steps.servedBy(worker), at);
    onTestFinished(() => void server.close());
    return at;
  }

  test("finishes its steps after SIGTERM, and leaves all further ones to the others", async () => {
    const steps = new TwoSteps("Rolled");
    await connect("open sesame", "serve as", { at: await serveAs(steps, "old"), name: "rolled" });
    const early = steps.call(node.ingress, 4);
    await expect.poll(() => steps.firsts.length).toBe(4);
    await start(await serveAs(steps, "new"), "--name rolled");
    const leaving = connectors[0] as ChildProcessWithoutNullStreams;
    const exit = once(leaving, "exit");

    leaving.kill("SIGTERM");
    const said = String(await once(leaving.stdout, "data"));
    const late = steps.call(node.ingress, 8);
    await steps.open();

    expect([...(await early), ...(await late)]).toEqual(Array(12).fill("done"));
    expect(steps.firsts).toEqual([...Array(4).fill("old"), ...Array(8).fill("new")]);
    expect(steps.seconds).toEqual(Array(12).fill("new"));
    expect(said).toMatch(/Waiting up to 25s.* 4 calls: Rolled\/run inv_/);
    expect(await exit).toEqual([0, null]);
  });

  test("fails no call that a node hands over at that moment", async () => {
    const steps = new TwoSteps("Crossed");
    const at = await serveAs(steps, "any");
    await steps.open(0);
    await start(at, "--name crossed");

    for (let round = 1; round <= 4; round++) {
      const leaving = await start(at, "--name crossed");
      const calls = steps.call(node.ingress, 40);
      const before = steps.firsts.length;
      while (steps.firsts.length === before) await nextTurn();
      await leaving.stop();

      expect(await calls).toEqual(Array(40).fill("done"));
      expect([leaving.exitCode, steps.firsts.length]).toEqual([0, 40 * round]);
    }
  });

  test("names the calls that its timeout cuts off, and exits with 1", async () => {
    const steps = new TwoSteps("Cut");
    const run = await start(await serveAs(steps, "any"), "--name cut --shutdown-timeout 50ms");
    const calls = steps.call(node.ingress, 1);
    await expect.poll(() => steps.firsts.length).toBe(1);

    await run.stop();

    expect(run.said).toMatch(/--shutdown-timeout has cut off 1 call: Cut\/run inv_/);
    expect(run.exitCode).toBe(1);
    expect(await calls).toMatchObject([{ message: expect.stringContaining("have left") }]);
  });
});

describe("gradual releases", () => {
  type Handlers = Record<string, (context: restate.Context) => Promise<string>>;

  /** Serves a service whose handler `version` answers with the given text; returns its port. */
  async function serveVersion(name: string, version: string, more: Handlers = {}) {
    const handlers = { version: async () => version, ...more };
    const [at = 0] = await findFreePorts(1);
    const server = await serve(restate.service({ name, handlers }), at);
    onTestFinished(() => void server.close());
    return at;
  }

  async function send(url: string, method = "POST", body?: object) {
    const json = body && {
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    };
    const response = await fetch(url, { method, ...json });
    const text = await response.text();
    expect(response.ok, text).toBe(true);
    return text === "" ? undefined : JSON.parse(text);
  }

  /** The versions that answer 40 calls. */
  async function versionsOf(service: string): Promise<string[]> {
    const calls = Array.from({ length: 40 }, () => send(`${node.ingress}/${service}/version`));
    return [...new Set(await Promise.all(calls))].sort();
  }

  async function releasesOf(service: string): Promise<ReleaseReply[]> {
    const { releases }: ReleaseList = await send(`${node.admin}/stet/releases`, "GET");
    return releases.filter(({ services }) => services.includes(service));
  }

  async function urlOfRelease(service: string): Promise<string> {
    return `${node.admin}/stet/releases/${(await releasesOf(service))[0]?.deployment_id}`;
  }

  test("restarts of both sides keep a release, and then its promotion", async () => {
    const [v1, v2] = [await serveVersion("Cart", "v1"), await serveVersion("Cart", "v2")];
    const old = await start(v1, "--name cart-1");

    const clash = await start(v2, "--name cart-1 --share 10%");
    expect(clash).toMatchObject({
      exitCode: 1,
      said: expect.stringContaining("--name of its own"),
    });
    expect(clash.said).not.toContain(`Connected to ${new URL(node.ingress).host}`);
    expect(old.said).toContain(`Connected to ${new URL(node.ingress).host}`);

    expect((await start(v2, "--name cart-2 --steps 90,10")).said).toContain("rising shares");

    const canaries = await Promise.all(
      [1, 2, 3].map(() => start(v2, "--name cart-2 --steps 10,90")),
    );
    for (const { said } of canaries) expect(said).toContain("takes 10% of new calls");
    const release = await urlOfRelease("Cart");
    await send(release, "PATCH", { steps: [50, 80] });
    await Promise.all([old, ...canaries].map((each) => each.stop()));

    for (const flags of ["", " --force", " --steps 10,90", " --share 1% --force"])
      expect((await start(v2, `--name cart-2${flags}`)).said).toContain("takes 50% of new calls");
    expect((await start(v1, "--name cart-1 --force")).said).toContain("--force has no effect");
    expect(await releasesOf("Cart")).toMatchObject([{ state: "running", steps: [50, 80] }]);
    expect(await versionsOf("Cart")).toEqual(["v1", "v2"]);

    await send(`${release}/promote`);
    expect((await start(v2, "--name cart-2 --steps 10,90")).said).toContain("was promoted");
    const changed = await serveVersion("Cart", "v1", { more: async () => "" });
    for (const [at, flags] of [
      [v1, " --force"],
      [changed, ""],
    ] as const)
      expect((await start(at, `--name cart-1${flags}`)).said).toContain('has replaced "cart-1"');
    expect((await start(changed, "--name cart-2 --share 10%")).exitCode).toBe(1);
    expect(await versionsOf("Cart")).toEqual(["v2"]);
  });

  test("a canary that restarts after a rollback serves only its pinned invocations", async () => {
    const [stepped, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const slow = async (context: restate.Context): Promise<string> => {
      await context.run("step", () => {});
      stepped.resolve();
      await gate.promise;
      return "v2";
    };
    const v1 = await serveVersion("Till", "v1", { slow: async () => "v1" });
    const v2 = await serveVersion("Till", "v2", { slow });
    await send(`${node.admin}/deployments`, "POST", { uri: `http://127.0.0.1:${v1}` });
    const canary = await start(v2, "--name till-2 --share 100% --shutdown-timeout 0s");
    const pinned = send(`${node.ingress}/Till/slow`);
    await stepped.promise;
    await canary.stop();
    const release = await urlOfRelease("Till");
    await send(`${release}/roll-back`);

    for (const flags of [" --share 100%", " --share 100% --force", "", " --force"])
      expect((await start(v2, `--name till-2${flags}`)).said).toContain("still pinned to it");
    gate.resolve();
    expect(await pinned).toBe("v2");

    await send(`${release.replace("stet/releases", "deployments")}?force=true`, "DELETE");
    expect((await start(v2, "--name till-2 --share 100%")).said).toContain("takes no new calls");
    expect(await releasesOf("Till")).toMatchObject([{ state: "rolled-back" }]);
    expect(await versionsOf("Till")).toEqual(["v1"]);
  });

  test("handlers that change during a release are named, and registered after it", async () => {
    const gone = { gone: async () => "" };
    await start(await serveVersion("Shelf", "v1", gone), "--name shelf-1");
    const flags = "--name shelf-2 --share 50%";
    await (await start(await serveVersion("Shelf", "v2", gone), flags)).stop();

    const canary = await start(
      await serveVersion("Shelf", "v3", { added: async () => "here" }),
      flags,
    );

    await expect
      .poll(() => canary.said)
      .toMatch(/roll-back dp_.*\n.*gone is missing.*\n.*added is new/);
    expect(await versionsOf("Shelf")).toEqual(["v1", "v3"]);
    await send(`${await urlOfRelease("Shelf")}/promote`);
    await expect.poll(() => canary.said).toContain("Registered Shelf");
    expect(await send(`${node.ingress}/Shelf/added`)).toBe("here");
  });
});

// `stet connect` follows a cluster whose nodes come and go. Needs the built server.
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Http2Server } from "node:http2";
import { type AddressInfo, createConnection, createServer as createTcpServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { findFreePorts } from "#fixtures/free-ports";
import { balanceConnections, balanceRequests } from "#fixtures/load-balancer";
import { NodeProcess } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";
import {
  LOCALHOST_CERTIFICATE,
  LOCALHOST_KEY,
} from "../invoker-transport/localhost-certificate.ts";

const PORTS_PER_NODE = 3;
const NODES = 4;
/** More than partitions, so that every node leads some of them. */
const KEYS = Array.from({ length: 60 }, (_, index) => `key-${index}`);

const LONG = "ä".repeat(300_000);

/** Longer than the time between two keepalive pings of a connection. */
const STEP_MS = 22_000;

/** Each start of a step, with the node that it runs through. */
const starts: { readonly key: string; readonly via: unknown }[] = [];
const mayEnd = Promise.withResolvers<void>();

const away = restate.object({
  name: "Away",
  handlers: {
    name: async (context: restate.ObjectContext): Promise<string> => context.key,
    hold: async (context: restate.ObjectContext): Promise<string> => {
      const { attemptHeaders } = context.request();
      await context.run("hold", () => {
        starts.push({ key: context.key, via: attemptHeaders.get("stet-ingress-url") });
        return mayEnd.promise;
      });
      return context.key;
    },
    /** Answers with more than proxies take in one request, in steps and as a result. */
    talk: async (context: restate.ObjectContext): Promise<string> => {
      for (let step = 0; step < 3; step++) {
        await context.run(`step ${step}`, () => LONG);
      }
      return `${context.key} ${LONG}${LONG}${LONG}`;
    },
  },
});

const folder = mkdtempSync(join(tmpdir(), "stet-dial-in-"));
const nodes: NodeProcess[] = [];
let ports: readonly number[];
let handlers: Http2Server;
let connection: StetProcess | undefined;

beforeAll(async () => {
  ports = await findFreePorts(NODES * PORTS_PER_NODE + 1);
  handlers = createServer(restate.createEndpointHandler({ services: [away], logger: () => {} }));
  await new Promise<void>((resolve) => handlers.listen(ports.at(-1), "127.0.0.1", resolve));
});

afterEach(async () => {
  await connection?.end("SIGKILL");
});

afterAll(async () => {
  for (const node of nodes) await node.dispose();
  handlers?.close();
  rmSync(folder, { recursive: true });
});

async function startNode(index: number): Promise<NodeProcess> {
  const own = ports.slice(index * PORTS_PER_NODE, (index + 1) * PORTS_PER_NODE);
  const seeds = [0, 1, 2].map((seed) => `http://127.0.0.1:${ports[seed * PORTS_PER_NODE + 2]}`);
  const node = await NodeProcess.start({
    name: `node-${index + 1}`,
    ports: own,
    startsUnready: true,
    settings: {
      INGRESS__DIAL_IN_SECRET: "open sesame",
      METADATA_CLIENT__ADDRESSES: JSON.stringify(seeds),
      DEFAULT_REPLICATION: "3",
      DEFAULT_NUM_PARTITIONS: "8",
    },
  });
  nodes.push(node);
  return node;
}

function connect(words: readonly string[], environment = {}): StetProcess {
  const handlersUrl = `http://127.0.0.1:${ports.at(-1)}`;
  return new StetProcess(["connect", handlersUrl, "--name", "away", ...words], { environment });
}

async function callAll(node: NodeProcess, keys = KEYS, handler = "name"): Promise<unknown[]> {
  return await Promise.all(
    keys.map(async (key) => {
      const url = `${node.ingress}/Away/${key}/${handler}`;
      let response = await fetch(url, { method: "POST" });
      // Leaders may be moving.
      while (response.status === 503) response = await fetch(url, { method: "POST" });
      return await response.json();
    }),
  );
}

test("handlers serve nodes that join later, and leave those that stop", async () => {
  const started = await Promise.all([0, 1, 2].map(startNode));
  const [first, second] = started as [NodeProcess, NodeProcess, NodeProcess];
  // Started before the cluster, and told of one node.
  const to = ["--to", new URL(first.ingress).host, "--admin", first.admin];
  connection = connect([...to, "--secret", "open sesame"]);
  await connection.whenSaid("serve as");
  await Promise.all(nodes.map((node) => node.whenReady()));
  expect(await callAll(first)).toEqual(KEYS);

  const fourth = await startNode(3);
  await connection.whenSaid(`at ${new URL(fourth.ingress).host}`);
  await second.end();
  await connection.whenSaid(`${new URL(second.ingress).host} is down, or has left`);

  expect(await callAll(fourth)).toEqual(KEYS);
  expect(await connection.end()).toBe(0);
});

/** As bad luck would have it: twelve connections in a row lead to the first node. */
const balanceUnevenly: typeof balanceConnections = (certificate, servers) => {
  const first = servers.slice(0, 1).flatMap((server) => Array.from({ length: 11 }, () => server));
  const later = Array.from({ length: 100 }, () => servers).flat();
  return balanceConnections(certificate, [...first, ...later]);
};

test.each([
  ["connections", balanceUnevenly],
  ["requests", balanceRequests],
])("one address with TLS leads to every node: a load balancer of %s", async (_, balance) => {
  const running = nodes.filter(({ isRunning }) => isRunning);
  const certificate = { cert: LOCALHOST_CERTIFICATE, key: LOCALHOST_KEY };
  const balancer = await balance(
    certificate,
    running.map(({ ingress }) => ingress),
  );
  const [node] = running as [NodeProcess];
  const to = ["--to", `https://localhost:${balancer.port}`, "--admin", node.admin];
  const authority = join(folder, "authority.pem");
  writeFileSync(authority, LOCALHOST_CERTIFICATE);
  try {
    connection = connect([...to, "--secret", "open sesame"], { SSL_CERT_FILE: authority });
    await connection.whenSaid("serve as");
    expect(await callAll(node)).toEqual(KEYS);
    const some = KEYS.slice(0, 8);
    const long = some.map((key) => `${key} ${LONG}${LONG}${LONG}`);
    expect(await callAll(node, some, "talk")).toEqual(long);
    expect(connection.errors).toBe("");
    expect(await connection.end()).toBe(0);
  } finally {
    balancer.close();
  }
});

/** Starts a proxy that leads each new connection to the node that the test chooses. */
async function leadTo(choose: () => NodeProcess) {
  const cuts: (() => void)[] = [];
  const balancer = createTcpServer((client) => {
    const server = createConnection(Number(new URL(choose().ingress).port), "127.0.0.1");
    const cut = (): void => {
      client.destroy();
      server.destroy();
    };
    cuts.push(cut);
    client.on("error", cut).pipe(server).on("error", cut).pipe(client);
  });
  await once(balancer.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    balancer.close();
    for (const cut of cuts) cut();
  });
  return { to: `127.0.0.1:${(balancer.address() as AddressInfo).port}`, cuts };
}

test("steps go on at a node to which the load balancer leads a second connection", async () => {
  const [first] = nodes as [NodeProcess];
  // The test needs a step at another node, and leaders may still be moving.
  await eventually(async () => {
    const metrics = await (await fetch(`${first.node}/metrics`)).text();
    const led = /^restate_num_active_partition_leaders\S* (\d+)$/m.exec(metrics)?.[1];
    expect(Number(led)).toBeLessThan(8);
  });
  let target = first;
  // On a busy machine, the balancer also gets connections that search for other nodes.
  const { to, cuts } = await leadTo(() => target);
  connection = connect(["--to", to, "--admin", first.admin, "--secret", "open sesame"]);
  await connection.whenSaid("serve as");
  const results = callAll(first, KEYS, "hold");
  await eventually(() => expect(starts.length).toBeGreaterThanOrEqual(KEYS.length));
  const { via } = starts.find((start) => start.via !== first.ingress) ?? {};
  expect(via).toBeDefined();

  target = nodes.find(({ ingress }) => ingress === via) as NodeProcess;
  for (const cut of cuts) cut();
  await connection.whenSaid(`at ${new URL(first.ingress).host}`);
  await sleep(STEP_MS);
  mayEnd.resolve();

  expect(await results).toEqual(KEYS);
  const keys = starts.filter((start) => start.via === via).map(({ key }) => key);
  expect(keys).toEqual([...new Set(keys)]);
});

test("a node that shares its address with another one, as with threads, is searched there", async () => {
  const [first, second, third] = nodes as [NodeProcess, NodeProcess, NodeProcess];
  // As bad luck would have it, the shared address leads to the third node 25 times in a row.
  let connections = 0;
  const { to: shared } = await leadTo(() => (connections++ < 25 ? third : second));
  const advertised = { INGRESS__ADVERTISED_ADDRESS: `http://${shared}` };
  second.spawn(advertised);
  await second.whenReady();
  await third.end();
  third.spawn(advertised);
  await third.whenReady();

  const to = new URL(first.ingress).host;
  connection = connect(["--to", to, "--admin", first.admin, "--secret", "open sesame"]);

  await connection.whenSaid(`through ${shared}`);
  expect(await callAll(first)).toEqual(KEYS);
  expect(connection.errors).toBe("");
});

test("a node that its balancer leaves out is searched once a second, and found when it is in", async () => {
  const [first, second, third] = nodes as [NodeProcess, NodeProcess, NodeProcess];
  let target = first;
  const { to, cuts } = await leadTo(() => target);
  await second.end();
  second.spawn({ INGRESS__ADVERTISED_ADDRESS: `http://${to}` });
  await second.whenReady();
  await third.end();
  third.spawn();
  await third.whenReady();
  const startMs = performance.now();
  connection = connect(["--to", to, "--admin", first.admin, "--secret", "open sesame"]);

  await connection.whenSaid("other nodes answer there");
  // The given and the advertised address take one each, and two kinds of search 8 for each node.
  const seconds = (performance.now() - startMs) / 1_000;
  expect(cuts.length).toBeLessThanOrEqual(2 + 2 * 8 * NODES + seconds);

  target = second;
  await connection.whenSaid(`through ${to}`);
  expect(await callAll(first)).toEqual(KEYS);
});

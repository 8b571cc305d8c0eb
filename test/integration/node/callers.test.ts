// Who may call which service of port 5122: a whole node, asked by a tool and by a node that joins.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { systemScheduler } from "#async/timers";
import { NOOP_CONDITIONS } from "#base/conditions";
import type { Logger } from "#base/logger";
import {
  type AllowedCallers,
  NODE_RPC_SERVICES,
  type NodeRpcServiceName,
} from "#base/service-table";
import { systemClock, systemRandom } from "#cluster";
import { type RunningNode, startNode } from "#node/node";
import { systemWorld } from "#node/system-world";
import { loadConfiguration } from "#platform/config/index";
import { createMetrics } from "#platform/telemetry/index";
import { GrpcNodeTransport, type NodeCallHandler } from "#transport";

/** Answered for calls that another node has passed on, and not on the port itself. */
const isPassedOn = (name: string) => name.startsWith("relayed.");

/** Answered by nodes that issue certificates, or encrypt data. */
const ON_DEMAND: ReadonlySet<string> = new Set([
  "access.renew",
  "access.trust",
  "encryption.state",
  "encryption.drop-caches",
]);

/** Names of the services that are for somebody; `test/tidy/surface.txt` has them for review. */
function servicesFor(callers: AllowedCallers): readonly string[] {
  const rows = [...NODE_RPC_SERVICES.values()].filter((service) => service.callers === callers);
  return rows.map(({ name }) => name).filter((name) => !isPassedOn(name) && !ON_DEMAND.has(name));
}

const registered = new Set<string>();

/** Notes what the node registers. */
class NotingTransport extends GrpcNodeTransport {
  override register(service: NodeRpcServiceName, handler: NodeCallHandler): void {
    registered.add(service);
    super.register(service, handler);
  }
}

const quiet = () => undefined;
const logger: Logger = {
  debug: quiet,
  info: quiet,
  warn: quiet,
  error: quiet,
  child: () => logger,
};
const folder = mkdtempSync(join(tmpdir(), "stet-callers-"));
let node: RunningNode;

beforeAll(async () => {
  const { configuration } = loadConfiguration({
    configFile: undefined,
    flags: {},
    environment: {
      STET_NODE_NAME: "n1",
      STET_BASE_DIR: folder,
      STET_CLUSTER_NAME: "c",
      STET_DEFAULT_NUM_PARTITIONS: "1",
      STET_BIND_IP: "127.0.0.1",
      STET_BIND_PORT: "0",
      STET_INGRESS__BIND_PORT: "0",
      STET_INGRESS__DIAL_IN_SECRET: "s",
      STET_ADMIN__BIND_PORT: "0",
      STET_WORKER__SNAPSHOTS__DESTINATION: `file://${folder}/archive`,
      STET_BACKUP__DESTINATION: `file://${folder}/archive`,
      STET_BACKUP__INTERVAL: "0s",
    },
    hostName: "h",
    production: false,
    readFile: () => "",
  });
  node = await startNode({
    configuration,
    logger,
    metrics: createMetrics({ clusterName: "c", nodeName: "n1", version: "1" }),
    conditions: NOOP_CONDITIONS,
    world: {
      ...systemWorld,
      cluster: { createTransport: async (options) => new NotingTransport(options) },
    },
    version: "1",
  });
});

afterAll(async () => {
  await node.close();
  rmSync(folder, { recursive: true, force: true });
});

/** Calls every service as somebody who belongs to no cluster; resolves with those that refuse. */
async function refusedTo(clusterName: string): Promise<readonly string[]> {
  const transport = new GrpcNodeTransport({
    identity: {
      clusterName,
      clusterFingerprint: 0n,
      nodeId: 0,
      generation: 0,
      advertisedAddress: "",
    },
    clock: systemClock,
    scheduler: systemScheduler,
    defer: (run) => void setImmediate(run),
    random: systemRandom,
    logger,
    settings: { connectMs: 60_000 },
  });
  const refused: string[] = [];
  const address = node.addresses.node;
  // No handler can read this, so that those who are asked do nothing.
  const unreadable = new TextEncoder().encode("{");
  const ask = (service: string) =>
    transport.callAddress({ address, service }, unreadable, { timeoutMs: 10_000 }).then(
      () => "answered",
      (error: { readonly code?: string }) => error.code,
    );
  // On a slow machine, the first attempt to connect may time out.
  await expect.poll(() => ask("metadata.write")).toBe("CALLER_REFUSED");
  for (const service of registered) {
    if ((await ask(service)) === "CALLER_REFUSED") refused.push(service);
  }
  await transport.close();
  return refused;
}

test("a node answers every service of the table", () => {
  const rows = [...NODE_RPC_SERVICES.keys()].filter(
    (name) => !isPassedOn(name) && !ON_DEMAND.has(name),
  );

  expect([...registered].sort()).toEqual(rows.sort());
});

test("tools are refused what is for nodes", async () => {
  const refused = [...servicesFor("members"), ...servicesFor("joining")];

  expect(new Set(await refusedTo(""))).toEqual(new Set(refused));
});

test("a node that joins is refused what is for members", async () => {
  expect(new Set(await refusedTo("c"))).toEqual(new Set(servicesFor("members")));
});

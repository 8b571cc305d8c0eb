import type { Logger } from "#base/logger";
import { loadAdmin } from "#node/ports/admin";
import { SimNetwork } from "../sim-network.ts";
import type { SimRandom } from "../sim-random.ts";
import type { SimWorld } from "../sim-world.ts";
import {
  checkLeaders,
  compareReplicas,
  isMetadataLed,
  leaderOf,
  verifyReplicas,
} from "./node-checks.ts";
import { NodeFaults } from "./node-faults.ts";
import type { SimDeployment } from "./sim-deployment.ts";
import { isInjectedDamage } from "./sim-engine.ts";
import type { SimKafka } from "./sim-kafka.ts";
import type { SimLedger } from "./sim-ledger.ts";
import { addressOf, type Switchboard } from "./sim-node-transport.ts";
import {
  type ServerEnvironment,
  type ServerSettings,
  type SimArchive,
  SimServer,
} from "./sim-server.ts";

/** What a simulated cluster works with. */
export interface SimClusterOptions {
  readonly world: SimWorld;
  readonly random: SimRandom;
  readonly ledger: SimLedger;
  readonly deployment: SimDeployment;
  /** Settings that are not left to chance. */
  readonly settings?: Partial<ServerSettings>;
  /** Bounds for the proposals that wait for the log, beside the other limits of groups. */
  readonly pendingLimits?: ServerSettings["groupLimits"];
  readonly archive?: SimArchive;
  /** The brokers that subscriptions, events and the change feed reach. */
  readonly kafka?: SimKafka;
  /** Hears of everything that nodes log, with virtual time. */
  readonly onLine?: ((line: string) => void) | undefined;
}

const MACHINES_MAX = 5;
const START_MS = 60_000;
const REST_MS = 150_000;
/** What nodes notice by single events counts for five minutes. */
const WELL_MS = 310_000;
/** After five relapses, a node has to be well for 16 minutes before it leads again. */
const PROBATION_MS_MAX = 970_000;
const LEADER_CHECK_EVENTS = 64;
/** What a node says when the end of its log is not what it has told others. */
const DAMAGE_FOUND = "was the log damaged";
/** Ends of processes that faults bring about. */
const EXPECTED_ENDS = new Set([
  "NODE_REMOVED",
  "NODE_NAME_TAKEN",
  "INITIALIZATION_TIMED_OUT",
  "CLUSTER_CLOSED",
]);

/** Machines of one cluster with their faults; whatever they do wrong goes to the ledger. */
export class SimCluster {
  readonly servers: SimServer[] = [];
  readonly faults: NodeFaults;
  /** Snapshots that replicas took over. */
  snapshots = 0;
  digestChecks = 0;
  readonly #world: SimWorld;
  readonly #ledger: SimLedger;
  readonly #onLine: ((line: string) => void) | undefined;
  readonly #environment: ServerEnvironment;
  readonly #leaders = new Map<string, number>();

  constructor(options: SimClusterOptions) {
    const { world, random, ledger, deployment, settings, archive, onLine } = options;
    this.#world = world;
    this.#ledger = ledger;
    this.#onLine = onLine;
    const switchboard: Switchboard = new Map();
    this.#environment = {
      world,
      network: new SimNetwork(world),
      switchboard,
      deployment,
      logger: this.#logger(),
      seeds: Array.from({ length: 3 }, (_, i) => addressOf(i + 1)),
      settings: { ...drawSettings(random, options.pendingLimits), ...settings },
      archive,
      kafka: options.kafka,
      onEnded: (server, error) => this.#noteEnd(server, error),
      onDigestReport: (server, { partitionId, index, verdict }) => {
        this.digestChecks++;
        // A replica that is away gives no digest. `converge` requires them all.
        if (verdict.kind === "equal" || verdict.kind === "incomplete") return;
        const text = JSON.stringify(verdict);
        ledger.violate(
          `Replicas of partition ${partitionId} differ at ${index} (${server.name}): ${text}`,
        );
      },
    };
    this.faults = new NodeFaults({
      random: random.fork(),
      network: this.#environment.network,
      deployment,
      ledger,
      servers: () => this.servers,
      addMachine: () => this.grow(),
      operate: (service, request) => this.#operate(service, request),
    });
  }

  /** Terms of groups that had a leader. */
  get leadershipCount(): number {
    return this.#leaders.size;
  }

  get partitionIds(): readonly number[] {
    return this.servers.find(({ host }) => host !== undefined)?.host?.allPartitionIds ?? [];
  }

  /** Starts the first machines; resolves when they work. */
  async start(machines: number): Promise<void> {
    await loadAdmin();
    // What is loaded later takes time that is not simulated.
    if (this.#environment.archive !== undefined) {
      await import("#backup/snapshots/node-snapshots");
      await import("#backup/backups/node-backups");
      await import("#backup/restore/restore");
      await import("#backup/restore/resize");
      await import("#security/encryption/index");
      await import("#connectors/events/index");
    }
    if (this.#environment.kafka !== undefined) {
      await import("#platform/aws/index");
      await import("#connectors/kafka/client/producer-pool");
      await import("#connectors/kafka/consumer/kafka-source");
      await import("#connectors/change-feed/change-feed");
    }
    for (let i = 0; i < machines; i++) this.#addMachine();
    const areReady = (): boolean => this.servers.every(({ host }) => host !== undefined);
    await this.#world.runUntil(areReady, START_MS, "a running cluster");
  }

  /** Resolves when all nodes know of a service. */
  async offer(service: string): Promise<void> {
    const health = { port: "ingress", method: "GET", path: "/restate/health" } as const;
    const list = { port: "admin", method: "GET", path: "/services" } as const;
    for (const server of this.servers) {
      for (;;) {
        // An ingress that requires tokens names no service to a client without one.
        const answer = await server.ask(this.#environment.settings.requiresToken ? list : health);
        if (new TextDecoder().decode(answer?.body).includes(service)) break;
        await new Promise<void>((resolve) => {
          this.#world.after(10, resolve);
        });
      }
    }
  }

  /** Starts one more machine, which joins the others, unless there are five already. */
  grow(): void {
    const { threads } = this.#environment.settings;
    if (this.servers.length < MACHINES_MAX * threads) this.#addMachine();
  }

  /** Cuts the links between some machines and others, in both directions. */
  cut(some: readonly SimServer[], others: readonly SimServer[]): void {
    const machinesOf = (servers: readonly SimServer[]) => servers.map(({ machine }) => machine);
    this.#environment.network.partition(machinesOf(some), machinesOf(others));
  }

  /** Lets each message take a time in this range. */
  delay(rangeMs: readonly [number, number]): void {
    this.#environment.network.faults.delayMs = rangeMs;
  }

  /** Starts what is down. */
  startAll(): void {
    for (const server of this.servers) {
      if (server.run === undefined && !server.isRetired) server.start();
    }
  }

  /** Lets time pass until something holds, while whatever ends is started again. */
  async until(isMet: () => boolean, limitMs: number, describe: () => string): Promise<void> {
    const endMs = this.#world.nowMs + limitMs;
    while (!isMet()) {
      if (this.#world.nowMs > endMs) throw new Error(`Without faults for long: ${describe()}`);
      await this.#world.runFor(500);
      this.startAll();
    }
  }

  /** All replicas of each partition hold the same in the end, and their leader finds that too. */
  async converge(): Promise<void> {
    const endMs = this.#world.nowMs + REST_MS;
    for (const partitionId of this.partitionIds) {
      for (;;) {
        const difference =
          (await this.#world.settle(compareReplicas(this.servers, partitionId), START_MS)) ??
          (await this.#world.settle(verifyReplicas(this.servers, partitionId), START_MS));
        if (difference === undefined) break;
        if (this.#world.nowMs > endMs) throw new Error(`Replicas differ: ${difference}`);
        // One that was told to stop may have ended only now.
        this.startAll();
        await this.#world.runFor(500);
      }
    }
  }

  /** Everything is led, and no node has a problem or holds anything for clients that have left. */
  async recover(): Promise<void> {
    const areLed = (): boolean =>
      isMetadataLed(this.servers) &&
      this.partitionIds.every((id) => leaderOf(this.servers, id) !== undefined);
    await this.until(areLed, REST_MS, () => "the metadata or a partition has no leader");
    const held = (): string[] =>
      this.servers.flatMap(({ name, run }) =>
        Object.entries(run?.ports.held ?? {}).flatMap(([what, count]) =>
          count === 0 ? [] : `${name} holds ${count} ${what}`,
        ),
      );
    await this.until(
      () => held().length === 0,
      REST_MS,
      () => held().join(),
    );
    const said = () =>
      this.servers.flatMap(({ name, problems }) => problems.map((text) => `${name} says ${text}`));
    const describe = () => said().join("; ");
    const isProbation = (text: string) => text.includes("it has recovered, and leads again");
    await this.until(() => said().every(isProbation), WELL_MS, describe);
    await this.until(() => said().length === 0, PROBATION_MS_MAX, describe);
  }

  /** To be called after each event; throws on the first violation. */
  check(): void {
    if (this.#world.eventCount % LEADER_CHECK_EVENTS === 0) {
      checkLeaders(this.servers, this.#leaders, this.#ledger);
    }
    const { violations } = this.#ledger;
    if (violations.length > 0) throw new Error(violations.join("\n"));
  }

  log(line: string): void {
    this.#onLine?.(`${this.#world.nowMs.toFixed(1)} ms ${line}`);
  }

  #addMachine(): void {
    const { threads } = this.#environment.settings;
    for (let i = 0; i < threads; i++) {
      const server = new SimServer(this.#environment, this.servers.length + 1);
      this.servers.push(server);
      server.start();
    }
  }

  /** Calls a service of operators on the first node that works. */
  async operate(service: string, request: unknown): Promise<unknown> {
    const server = this.servers.find(({ host }) => host !== undefined);
    const transport = server?.cluster?.transport;
    if (server === undefined || transport === undefined) throw new Error("No node works");
    const payload = new TextEncoder().encode(JSON.stringify(request));
    const target = { nodeId: server.nodeId, service };
    const reply = await transport.call(target, payload, { timeoutMs: 10_000 });
    return JSON.parse(new TextDecoder().decode(reply));
  }

  #operate(service: string, request: unknown): void {
    this.operate(service, request).then(
      () => this.log(`${service} ${JSON.stringify(request)} is done`),
      (error: Error) => this.log(`${service} ${JSON.stringify(request)}: ${error.message}`),
    );
  }

  #noteEnd(server: SimServer, error: Error): void {
    const code = (error as { code?: string }).code ?? "";
    this.log(`${server.name} ends: ${code} ${error.message}`);
    if (code === "NODE_REMOVED") server.isRetired = true;
    if (code === "LOG_CORRUPTED" && this.faults.damaged.delete(server)) {
      // The damage is found; an operator empties the machine, which then joins as another node.
      server.wipe();
      return;
    }
    if (EXPECTED_ENDS.has(code) || this.faults.failing.has(server)) return;
    this.#ledger.violate(`${server.name} ended: ${error.stack}`);
  }

  /** The end of a log was damaged, which only the others can tell: its machine is emptied. */
  #replaceDamaged(): void {
    for (const server of this.faults.damaged) {
      server.crash();
      server.wipe();
    }
    this.faults.damaged.clear();
  }

  #logger(): Logger {
    const write = (level: string, message: string, fields?: Readonly<Record<string, unknown>>) => {
      if (level === "error" && !isJudgedElsewhere(message, fields)) {
        const cause = fields?.["error"];
        const text =
          cause instanceof Error ? (cause.stack ?? cause.message) : JSON.stringify(fields ?? {});
        const code = (cause as { code?: string } | undefined)?.code ?? "";
        // A node that sees what its log has lost refuses to start: `#noteEnd` hears of it next.
        const isDamage = code === "LOG_CORRUPTED" && this.faults.damaged.size > 0;
        const isExpected = EXPECTED_ENDS.has(code) || isDamage || isInjectedDamage(cause);
        if (text.includes(DAMAGE_FOUND) && this.faults.damaged.size > 0) {
          this.#world.after(0, () => this.#replaceDamaged());
        } else if (!isExpected) this.#ledger.violate(`A node says: ${message}: ${text}`);
      }
      if (fields?.["condition"] === "LOST_WAKE_UP") this.#ledger.violate(message);
      if (message === "Installed a snapshot") this.snapshots++;
      if (this.#onLine !== undefined) {
        this.log(`${level} ${message} ${JSON.stringify(fields ?? {}, printable)}`);
      }
    };
    const logger: Logger = {
      error: (message, fields) => write("error", message, fields),
      warn: (message, fields) => write("warn", message, fields),
      info: (message, fields) => write("info", message, fields),
      debug: (message, fields) => write("debug", message, fields),
      child: () => logger,
    };
    return logger;
  }
}

/** Settings that vary from seed to seed. */
function drawSettings(random: SimRandom, pendingLimits = {}): ServerSettings {
  return {
    threads: 1,
    partitionCount: random.pick([1, 2, 2, 3]),
    nodeCopies: random.pick([1, 2, 2, 2]),
    segmentBytes: random.pick([16, 64, 256]) * 1024,
    compactionBytes: random.pick([2, 16, 1_024]) * 1024,
    digestIntervalMs: random.pick([0, 2_000, 5_000]),
    concurrentAttemptsMax: random.pick([2, 1_000]),
    groupLimits: {
      // Some faults are shorter than this, and nodes need snapshots after the others.
      keptForDownNodesMs: 1_000,
      keptTailBytes: random.pick([0, 1024, 64 * 1024]),
      messageBytesMax: random.pick([500, 4096, 1024 * 1024]),
      applyingBytesMax: random.pick([200, 4096, 1024 * 1024]),
      quietTicks: random.pick([2, 10]),
      ...pendingLimits,
    },
    timing: {
      replicaDeadAfterMs: 15_000,
      returnCooldownMs: 2_000,
      leaderBalanceIntervalMs: random.pick([0, 1_000, 5_000]),
      provisionWaitMs: 2_000,
      nameTakenMs: 5_000,
    },
  };
}

/** Faults bring about trouble, which nodes say; why one ends is for `#noteEnd` to judge. */
function isJudgedElsewhere(message: string, fields: Readonly<Record<string, unknown>> = {}) {
  const isTrouble = message.startsWith("The log disk") || fields["condition"] !== undefined;
  return isTrouble || message === "Stopped by a fatal error";
}

function printable(_key: string, value: unknown): unknown {
  if (value instanceof Error) return value.message;
  return typeof value === "bigint" ? value.toString() : value;
}

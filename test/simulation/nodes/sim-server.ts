import type { Logger } from "#base/logger";
import type { Cluster, ClusterOptions } from "#cluster";
import { type KeyValueEngine, withCompression } from "#engine";
import { type RunningNode, startNode } from "#node/node";
import type { NodeOptions } from "#node/options";
import type { NodeWorld } from "#node/world";
import type { StetConfiguration } from "#platform/config/index";
import type { ObjectStore } from "#platform/object-store/object-store";
import { ConditionRegistry, createMetrics, type Metrics } from "#platform/telemetry/index";
import type { DigestReport, PartitionHost } from "#runtime/partition/index";
import { SimDisk } from "../sim-disk.ts";
import type { SimNetwork } from "../sim-network.ts";
import type { SimProcess, SimWorld } from "../sim-world.ts";
import { configurationOf } from "./sim-configuration.ts";
import type { SimDeployment } from "./sim-deployment.ts";
import { SimEngine, SimStorage } from "./sim-engine.ts";
import { SimFiles } from "./sim-files.ts";
import type { SimKafka } from "./sim-kafka.ts";
import { SimNodeTransport, type Switchboard } from "./sim-node-transport.ts";
import { type HttpAnswer, type HttpRequest, SimPorts } from "./sim-ports.ts";
import { remoteStore, type StoreFaults } from "./sim-store.ts";

/** What all machines of a simulation share. */
export interface ServerEnvironment {
  readonly world: SimWorld;
  readonly network: SimNetwork;
  readonly switchboard: Switchboard;
  readonly deployment: SimDeployment;
  readonly logger: Logger;
  /** Addresses of the machines that others ask for a cluster. */
  readonly seeds: readonly string[];
  readonly settings: ServerSettings;
  /** Where snapshots are kept, and whether a new cluster starts from them. */
  readonly archive: SimArchive | undefined;
  readonly kafka?: SimKafka | undefined;
  /** A process ended by itself, or refused to start. */
  onEnded(server: SimServer, error: Error): void;
  onDigestReport(server: SimServer, report: DigestReport): void;
}

/** An object store, as the nodes of a cluster are configured to use it. */
export interface SimArchive {
  readonly store: ObjectStore;
  readonly restore: "off" | "new-cluster" | "paused";
  /** Without, it answers at once. */
  readonly faults?: StoreFaults;
  readonly snapshots?: Partial<StetConfiguration["snapshots"]>;
  readonly backup?: Partial<StetConfiguration["backup"]> | undefined;
  /** Read at each start of a node. */
  readonly encryption?: Partial<StetConfiguration["encryption"]> | undefined;
}

/** Settings that vary from seed to seed. */
export interface ServerSettings {
  /** Nodes per machine, which fail together or one by one. */
  readonly threads: number;
  readonly partitionCount: number;
  readonly nodeCopies: number;
  readonly segmentBytes: number;
  readonly compactionBytes: number;
  readonly journalPieceBytes?: number;
  readonly digestIntervalMs: number;
  /** The setting `worker.background-scan-rate`. */
  readonly scanBytesPerSecond?: number;
  readonly groupLimits: NonNullable<ClusterOptions["groupLimits"]>;
  readonly timing: NonNullable<ClusterOptions["timing"]>;
  readonly concurrentAttemptsMax: number;
  /** The setting `ingress.require-token`. */
  readonly requiresToken?: boolean;
  readonly invoker?: NonNullable<NodeOptions["tuning"]>["invoker"];
}

/** What is said on the command line. */
export type StartOptions = Pick<NodeOptions, "lostNodes" | "trustsClock">;

/** One run of a machine's process. */
export interface ServerRun {
  readonly process: SimProcess;
  readonly ports: SimPorts;
  readonly conditions: ConditionRegistry;
  readonly metrics: Metrics;
  engine: SimEngine | undefined;
  /** The engine as the node sees it, with its values uncompressed. */
  store?: KeyValueEngine;
  /** Undefined until it is ready. */
  node: RunningNode | undefined;
  isStopping: boolean;
  /** Requests that break off with the process. */
  readonly waiting: Set<() => void>;
}

/**
 * A node with its disks, whose process runs or does not. It is a machine of its own, unless the
 * settings give each machine several.
 */
export class SimServer {
  readonly machine: number;
  readonly environment: ServerEnvironment;
  readonly log: SimDisk;
  readonly snapshots: SimDisk;
  readonly storage: SimStorage;
  /** The stores beside `storage`, by path: a new one that is being written, and damaged ones. */
  readonly otherStores = new Map<string, SimStorage>();
  readonly files: SimFiles;
  run: ServerRun | undefined;
  /** Milliseconds by which the wall clock is ahead. */
  clockSkewMs = 0;
  /** The share of time in which the node says that it is busy. */
  busyShare = 0;
  /** Its node was removed, or its disk is refused. */
  isRetired = false;
  /** The size of the store, and the free space beside it. */
  storeSpace = { usedBytes: 0, freeBytes: 0 };
  /** How often the process has restarted itself. */
  restarts = 0;
  #runs = 0;

  constructor(environment: ServerEnvironment, machine: number) {
    const { world } = environment;
    this.environment = environment;
    this.machine = machine;
    this.log = new SimDisk(world);
    this.snapshots = new SimDisk(world);
    this.storage = new SimStorage(world.random.fork());
    this.files = new SimFiles(`/machine-${machine}`);
  }

  get name(): string {
    return `n${this.machine}`;
  }

  /** The first node of the machine that this one is on. */
  get firstName(): string {
    const { threads } = this.environment.settings;
    return `n${this.machine - ((this.machine - 1) % threads)}`;
  }

  get nodeId(): number {
    return this.environment.switchboard.get(this.machine)?.identity.nodeId ?? 0;
  }

  /** Partitions of a node that works. */
  get host(): PartitionHost | undefined {
    return this.run?.isStopping === false ? this.run.node?.partitions : undefined;
  }

  /** The part in the cluster of a node that is ready, or stops. */
  get cluster(): Cluster | undefined {
    return this.run?.node?.cluster;
  }

  /** Whether clients can connect. */
  get isOpen(): boolean {
    return this.run?.ports.isOpen === true;
  }

  /** What the node says is wrong with it. */
  get problems(): readonly string[] {
    const conditions = this.run?.conditions.list() ?? [];
    return conditions.filter(({ code }) => !LASTING.has(code)).map(({ message }) => message);
  }

  /** Sends a request to the node; undefined if it breaks off, or nobody listens. */
  ask(request: HttpRequest): Promise<HttpAnswer | undefined> {
    const { run } = this;
    if (run === undefined) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const lose = (): void => resolve(undefined);
      run.waiting.add(lose);
      run.process.after(0, () => {
        void run.ports.ask(request).then((answer) => {
          run.waiting.delete(lose);
          resolve(answer);
        });
      });
    });
  }

  /** The number of processes that this server has started. */
  get runCount(): number {
    return this.#runs;
  }

  /** Starts a process; what comes of it is seen in `run`, or heard by `onEnded`. */
  start(options: StartOptions = {}): void {
    if (this.run !== undefined) throw new Error(`${this.name} runs`);
    const { world } = this.environment;
    const process = world.process();
    process.wallSkewMs = this.clockSkewMs;
    const { logger } = this.environment;
    const { clock, scheduler } = process;
    const run: ServerRun = {
      process,
      ports: new SimPorts(this.machine),
      conditions: new ConditionRegistry({ clock, scheduler, logger }),
      metrics: createMetrics({
        clusterName: "simulated",
        nodeName: this.name,
        version: "1",
        // Watching the process takes a real timer, which would outlive the simulation.
        watchesProcess: false,
      }),
      engine: undefined,
      node: undefined,
      isStopping: false,
      waiting: new Set(),
    };
    this.run = run;
    this.#runs++;
    this.#start(run, options).catch((error: unknown) => this.#end(run, error as Error));
  }

  /** Ends the process in the middle of whatever it does. */
  crash(): void {
    const { run } = this;
    if (run === undefined) return;
    run.process.kill();
    this.log.crash();
    this.snapshots.crash();
    this.storage.crash();
    for (const store of this.otherStores.values()) store.crash();
    this.#clear(run);
  }

  /** Stops the process as an operator does; it has ended when this resolves. */
  async stop(): Promise<void> {
    const { run } = this;
    if (run?.node === undefined || run.isStopping) return this.crash();
    run.isStopping = true;
    await run.node.close();
    if (this.run !== run) return;
    run.process.kill();
    this.#clear(run);
  }

  freeze(): void {
    this.run?.process.freeze();
    this.environment.network.recheck();
  }

  thaw(): void {
    this.run?.process.thaw();
    this.environment.network.recheck();
  }

  setClock(skewMs: number): void {
    this.clockSkewMs = skewMs;
    if (this.run !== undefined) this.run.process.wallSkewMs = skewMs;
  }

  /** Makes the volume hang, with the log, the snapshots and the engine on it, or ends that. */
  hangDisk(isHung: boolean): void {
    for (const part of [this.log.faults, this.snapshots.faults, this.storage]) part.isHung = isHung;
  }

  /** Loses all disks of a machine that does not run. */
  wipe(): void {
    this.log.wipe();
    this.snapshots.wipe();
    this.storage.wipe();
    this.otherStores.clear();
    this.files.wipe();
    this.isRetired = false;
  }

  /** Gets the disks of another machine, as a snapshot of a volume has them. This one is down. */
  async copyDisksFrom(other: SimServer): Promise<void> {
    this.log.copyFrom(other.log);
    this.snapshots.copyFrom(other.snapshots);
    this.files.copyFrom(other.files);
    await this.storage.copyFrom(other.storage);
  }

  /** A machine that never runs, with a copy of the disks of this one. */
  async copyDisks(): Promise<SimServer> {
    const copy = new SimServer(this.environment, this.machine);
    await copy.copyDisksFrom(this);
    return copy;
  }

  #clear(run: ServerRun): void {
    const { network, deployment } = this.environment;
    this.run = undefined;
    network.detach(this.machine);
    this.files.crash();
    deployment.processEnded(run.process);
    for (const lose of run.waiting) lose();
    run.waiting.clear();
  }

  #end(run: ServerRun, error: Error): void {
    if (this.run !== run) return;
    this.crash();
    this.environment.onEnded(this, error);
  }

  async #start(run: ServerRun, options: StartOptions): Promise<void> {
    const { settings, seeds, logger, onDigestReport, archive } = this.environment;
    const { groupLimits, timing, compactionBytes, journalPieceBytes, digestIntervalMs } = settings;
    const { name } = this;
    run.node = await startNode({
      ...options,
      configuration: configurationOf({
        name,
        machine: settings.threads === 1 ? undefined : this.firstName,
        folder: this.files.path,
        seeds,
        settings,
        archive,
        // Only once: whoever lost everything must not create another cluster.
        isFounder: this.machine === 1 && this.#runs === 1,
      }),
      world: this.#worldOf(run),
      logger,
      metrics: run.metrics,
      conditions: run.conditions,
      version: "1",
      tuning: {
        groupLimits,
        timing,
        // Where slots are few, queues reach into the store.
        invoker: { waitingMax: settings.concurrentAttemptsMax, ...settings.invoker },
        partitions: {
          compactionBytes,
          // Where the log is compacted early, most journals are replayed in pieces.
          ...(compactionBytes < 2 ** 20 && { journalPieceBytes: 100 }),
          ...(journalPieceBytes !== undefined && { journalPieceBytes }),
          digestIntervalMs,
          // A simulated partition is small, and should still have several slices.
          digestSliceBytes: 64 * 1024,
          // Where log segments are smallest, a queue has memory for one message at a time.
          outbox: settings.segmentBytes <= 16 * 1024 ? { bytesMax: 1, reservedBytes: 512 } : {},
          onDigestReport: (report) => onDigestReport(this, report),
        },
      },
    });
  }

  #storeAt(path: string): SimStorage {
    if (path.endsWith("/db")) return this.storage;
    const store =
      this.otherStores.get(path) ?? new SimStorage(this.environment.world.random.fork());
    this.otherStores.set(path, store);
    return store;
  }

  #worldOf(run: ServerRun): NodeWorld {
    const { world, network, switchboard, deployment, archive, kafka } = this.environment;
    const { process } = run;
    const { store, faults } = archive ?? {};
    const reached = store && faults ? remoteStore(store, { world, process, faults }) : store;
    return {
      ...(reached === undefined ? {} : { openObjectStore: () => reached }),
      ...(kafka && { kafka: kafka.worldOf(process) }),
      clock: process.clock,
      scheduler: process.scheduler,
      random: world.random.fork(),
      cluster: {
        busyShare: () => this.busyShare,
        platform: {
          files: this.files.open(),
          logDisk: this.log.mount(process),
          snapshotDisk: this.snapshots.mount(process),
          defer: (next) => process.defer(next),
        },
        createTransport: async (options) => {
          const { machine } = this;
          const place = { world, network, process, machine, run: this.#runs, switchboard };
          return new SimNodeTransport(place, options);
        },
      },
      openEngine: async (path, options) => {
        const storage = this.#storeAt(path);
        const engine = await SimEngine.open(storage, process, world.random.fork());
        engine.onDamage = options?.onDamage;
        engine.onFailure = options?.onFailure;
        engine.onReclaimOutcome = options?.onReclaimOutcome;
        const store = await withCompression(engine, options?.mayCompress ?? (() => false));
        // A repair also opens a new store, which it closes again if it has to keep the damaged one.
        if (storage === this.storage) Object.assign(run, { engine, store });
        return store;
      },
      storeFolders: {
        hasFolder: (path) => path.endsWith("/db") || this.otherStores.has(path),
        renameFolder: (from, to) => {
          this.#storeAt(to).takeFrom(this.#storeAt(from));
          this.otherStores.delete(from);
        },
        removeFolder: (path) => void this.otherStores.delete(path),
        spaceOf: () => this.storeSpace,
      },
      restart: () => {
        if (this.run !== run) return;
        this.crash();
        this.restarts++;
        world.after(300, () => this.run ?? this.start());
      },
      openSuspects: () => undefined,
      connect: () => deployment.transport(process, this.machine),
      watchProcess: () => async () => IDLE_PROCESS,
      precompress: () => new Promise((resolve) => process.scheduler.after(20, resolve)),
      openPorts: () => run.ports,
      end: (error) => this.#end(run, error),
    };
  }
}

/** Notices that stay although nothing is wrong any more. */
const LASTING = new Set(["SINGLE_COPIES", "STORE_REPAIRED"]);

/** Whatever the machine of the simulation does, simulated ones have room. */
const IDLE_PROCESS = { disk: undefined, memory: [], openFiles: undefined, busyShare: 0 };

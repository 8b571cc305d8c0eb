/** Everything that runs during the day, and the things that an event can do to it. */
import { execFile } from "node:child_process";
import { mkdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { nodePids, signalMachine } from "#fixtures/machine-nodes";
import { residentBytes } from "../../bench/process-usage.ts";
import { type ClusterNode, type Target, TestCluster } from "../failover/cluster.ts";
import { serveNodeNames } from "../failover/harm.ts";
import { createNamedNetwork, type Network } from "../failover/network.ts";
import { until } from "../harness.ts";
import { balance, Readiness } from "./balancer.ts";
import type { Installation } from "./install.ts";
import { WITH_PRIORITY } from "./isolate.ts";
import { type Crash, Ledger } from "./ledger.ts";
import type { NameServer } from "./name-server.ts";
import { bearer, createTokens, type Tokens } from "./tokens.ts";
import {
  DEPLOYMENTS,
  type Deployment,
  DIAL_IN_SECRET,
  HOSTS,
  NODE_HOSTS,
  SERVICES,
  Worker,
} from "./workers.ts";

/** This is the default of Stet. The oracle gets as many. */
export const PARTITIONS = 12;
/** The manual promises that a step of this age survives a short freeze of its node. */
export const SPARED_AGE_MS = 3_000;

export interface SiteOptions {
  readonly target: Target;
  readonly threads: number;
  readonly installation: Installation;
  readonly folder: string;
  /** Gives the nodes `faulty.c` and a name server, for the events that break them by halves. */
  readonly isBreakable: boolean;
}

/** A site lives as long as the namespaces of its run, so nothing here has to be closed. */
export class Site {
  readonly cluster: TestCluster;
  readonly ledger: Ledger;
  /** This folder has the ledger and the logs of the workers. */
  readonly logs: string;
  workers: readonly Worker[] = [];
  /** The current event has hit the leaders of these partitions, so their keys are involved. */
  readonly involved = new Set<number>();
  /** While this is set, clients may lose connections and get a 502, 503 or 504. */
  hasLostNode = false;
  /** Undefined if the ingress is open, as that of the oracle and of older releases. */
  tokens: Tokens | undefined;
  /** Undefined unless the site is breakable. */
  names: NameServer | undefined;
  /** The id of a deployment that has been replaced before its first call. */
  drainedId: string | undefined;
  /** The id of the deployment on which the contracts wait all day. */
  neededId: string | undefined;
  readonly #installation: Installation;
  #readiness: readonly Readiness[];
  #nextPort = 9100;

  private constructor(cluster: TestCluster, { installation, folder }: SiteOptions) {
    this.cluster = cluster;
    this.#installation = installation;
    this.logs = join(folder, "logs");
    mkdirSync(this.logs);
    this.ledger = new Ledger(join(this.logs, "ledger"), (url) => {
      const { network } = cluster;
      const node = NODE_HOSTS.find((_, at) => url === `http://${network.addresses(at).ingress}`);
      if (node === undefined) throw new Error(`An attempt came from ${url}, which is no node`);
      return node;
    });
    this.#readiness = cluster.nodes.map((node) => this.#probe(node));
  }

  static async start(options: SiteOptions): Promise<Site> {
    const file = join(options.folder, "hosts");
    const own = ["stet", ...SERVICES];
    const network = await createNamedNetwork({ hosts: HOSTS, own, file, launcherOf });
    const names = options.isBreakable ? await serveNodeNames(network, file) : undefined;
    const site = new Site(await startNodes(network, options), options);
    site.names = names;
    for (const [port, name] of [
      [8080, "ingress"],
      [9070, "admin"],
    ] as const) {
      await balance(port, () =>
        site.#readiness.filter(({ isReady }) => isReady).map(({ node }) => node.addresses[name]),
      );
    }
    await site.whenSettled();
    if (site.isStet && options.installation.hasEndUsers) {
      site.tokens = await createTokens(site.cluster.nodes[0] as ClusterNode);
    }
    await Promise.all(Object.values(DEPLOYMENTS).map((each) => site.deploy(each)));
    site.neededId = await insist(() => site.idOf(DEPLOYMENTS.balanced));
    return site;
  }

  get hasFanOut(): boolean {
    return this.isStet && this.#installation.hasFanOut;
  }

  get hasOnFailure(): boolean {
    return this.isStet && this.#installation.hasOnFailure;
  }

  get hasHeartbeats(): boolean {
    return this.isStet && this.#installation.hasHeartbeats;
  }

  get hasSchedules(): boolean {
    return this.isStet && this.#installation.hasSchedules;
  }

  get confinesTenants(): boolean {
    return this.isStet && this.#installation.confinesTenants;
  }

  get cleansUp(): boolean {
    return this.isStet && this.#installation.cleansUp;
  }

  get sortsErrors(): boolean {
    return this.isStet && this.#installation.sortsErrors;
  }

  get isStet(): boolean {
    return this.cluster.target === "stet";
  }

  /** Returns the resident memory of all nodes. */
  get memoryBytes(): number {
    const pids = this.cluster.nodes.flatMap((node) => nodePids(node.process));
    return pids.reduce((sum, pid) => sum + residentBytes(pid), 0);
  }

  /** Resolves when all replicas are up, and the balancer uses all nodes. */
  async whenSettled(timeoutMs?: number): Promise<void> {
    await this.cluster.waitUntilSettled(timeoutMs);
    await until(() => this.#readiness.some(({ isReady }) => !isReady) && "a node is not ready");
    this.hasLostNode = false;
  }

  /** Starts and registers the next version of a deployment. Its older workers keep running. */
  async deploy(deployment: Deployment): Promise<readonly Worker[]> {
    const version = 1 + this.versionOf(deployment);
    // The oracle has neither dial-in nor gRPC, so it calls those workers over HTTP/2.
    const dialsIn = this.isStet && deployment.dialsIn === true;
    const { protocol: wanted = "http2" } = deployment;
    const protocol = wanted === "grpc" && !this.isStet ? "http2" : wanted;
    const { logs, cluster } = this;
    const adminToken = this.tokens?.admin;
    const common = { deployment, version, dialsIn, adminToken, logs, network: cluster.network };
    const workers = deployment.hosts.map(
      (host) =>
        new Worker({
          ...common,
          host,
          protocol,
          installation: this.#installation,
          port: this.#nextPort++,
        }),
    );
    this.workers = [...this.workers, ...workers];
    await Promise.all(workers.map((worker) => worker.start()));
    if (dialsIn) return workers;
    if (deployment === DEPLOYMENTS.bystander && this.cleansUp) {
      await this.#register(`http://${workers[0]?.address}/drained`);
      this.drainedId = await insist(() => this.idOf(deployment));
    }
    if (deployment.service === undefined) {
      const scheme = protocol === "grpc" ? "grpc" : "http";
      await this.#register(`${scheme}://${workers[0]?.address}`, protocol === "http1");
    } else {
      const port = this.#nextPort++;
      await balance(port, () => this.workersOf(deployment, version).map(({ address }) => address));
      await this.#register(`http://${deployment.service}:${port}`);
    }
    return workers;
  }

  /** Starts one more worker like this one, without a registration, and waits until it is up. */
  async replicate({ options }: Worker): Promise<Worker> {
    const worker = new Worker({ ...options, port: this.#nextPort++ });
    this.workers = [...this.workers, worker];
    await worker.start();
    return worker;
  }

  /** Returns the id of the deployment's latest version. */
  async idOf({ prefix }: Deployment): Promise<string> {
    const headers = bearer(this.tokens?.admin);
    const answer = await fetch(`http://stet:9070/services/${prefix}Shop`, { headers });
    if (!answer.ok) throw new Error(`${prefix}Shop is not registered: ${await answer.text()}`);
    return ((await answer.json()) as { deployment_id: string }).deployment_id;
  }

  /** Returns the workers of a deployment that run, by default of all versions. */
  workersOf(deployment: Deployment, version?: number): readonly Worker[] {
    return this.workers.filter(
      ({ isReady, options }) =>
        isReady &&
        options.deployment === deployment &&
        options.version === (version ?? options.version),
    );
  }

  /** Returns the deployment's latest version, or 0 before its first. */
  versionOf(deployment: Deployment): number {
    return Math.max(0, ...this.workersOf(deployment).map(({ options }) => options.version));
  }

  /** Counts the keys of the partitions that a node leads as involved in the current event. */
  async involve({ index }: ClusterNode): Promise<void> {
    const leaders = await insist(async () => {
      const found = await this.cluster.leaders();
      if (found.size < PARTITIONS) throw new Error("Not all leaders are known");
      return found;
    });
    for (const [partition, leader] of leaders) if (leader === index) this.involved.add(partition);
  }

  /** Sends SIGTERM to a node, and starts it again when it has ended. This excuses no repeat. */
  async restartNode(node: ClusterNode): Promise<void> {
    await this.#stopNode(node);
    this.cluster.startNode(node.index);
    await this.whenSettled();
  }

  /** Stops a node and starts it with an empty disk. Resolves as soon as its probes pass. */
  async replaceHost(node: ClusterNode): Promise<void> {
    const isReady = () => this.#readiness.some((each) => each.node === node && each.isReady);
    await this.#stopNode(node);
    await until(() => isReady() && `${node.name} is still ready`);
    await rm(node.process.dataFolder, { recursive: true });
    this.cluster.startNode(node.index);
    await until(() => !isReady() && `${node.name} is not ready`);
  }

  /** Starts one more node. The returned function removes it as the manual says. */
  async addNode(): Promise<{ node: ClusterNode; remove(): Promise<void> }> {
    const node = await this.cluster.addNode();
    const before = this.#readiness;
    this.#readiness = [...before, this.#probe(node)];
    const remove = async (): Promise<void> => {
      const names = namesOn(node);
      await this.involve(node);
      await this.operate(`nodes drain ${names.join(" ")}`);
      await this.#stopNode(node);
      this.#readiness = before;
      this.cluster.forgetLastNode();
      await this.operate(`nodes remove ${names.join(" ")}`);
    };
    return { node, remove };
  }

  /** Lets a node stand still for a time. That excuses the repeats of steps younger than 3 s. */
  async freezeNode(node: ClusterNode, ms: number): Promise<void> {
    await this.involve(node);
    const crash = this.#noteCrash(node.name, { sparesBeforeMs: Date.now() - SPARED_AGE_MS });
    this.cluster.freeze(node.index, "SIGSTOP");
    await sleep(ms);
    this.cluster.freeze(node.index, "SIGCONT");
    crash.upMs = Date.now();
  }

  /** Sends SIGKILL to a node. The returned function starts it again. */
  async killNode(node: ClusterNode): Promise<() => Promise<void>> {
    const { index, name } = node;
    await this.involve(node);
    this.hasLostNode = true;
    const crash = this.#noteCrash(name);
    signalMachine(node.process, "SIGKILL");
    await this.cluster.exited(index);
    return async () => {
      crash.upMs = Date.now();
      this.cluster.startNode(index);
    };
  }

  /** Ends all nodes at once. This excuses no repeat, so no step should be running. */
  async stopAll(signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    const { cluster } = this;
    this.hasLostNode = true;
    if (signal === "SIGTERM") await cluster.stop();
    else for (const node of cluster.nodes) signalMachine(node.process, signal);
    await Promise.all(cluster.nodes.map(({ index }) => cluster.exited(index)));
  }

  startAll(): void {
    for (const { index } of this.cluster.nodes) this.cluster.startNode(index);
  }

  /** Counts a node as lost and crashed, until the returned function is called. */
  noteOutage({ name }: ClusterNode, spared = {}): () => void {
    this.hasLostNode = true;
    const crash = this.#noteCrash(name, spared);
    return () => {
      crash.upMs = Date.now();
    };
  }

  /** Like `noteOutage`, but the steps that have run for 3 s by now may not repeat. */
  noteSilence(node: ClusterNode): () => void {
    return this.noteOutage(node, { sparesBeforeMs: Date.now() - SPARED_AGE_MS });
  }

  /** Sends SIGKILL to a worker. The returned function starts it again. */
  async killWorker(worker: Worker): Promise<() => Promise<void>> {
    const crash = this.#noteCrash(worker.name);
    await worker.kill();
    return async () => {
      crash.upMs = Date.now();
      await worker.start();
    };
  }

  /** Returns the ids of the paused calls, of all handlers or of one. */
  async listPaused(target = "%", admin = "stet:9070"): Promise<readonly string[]> {
    const query = `SELECT id FROM sys_invocation WHERE status = 'paused' AND target LIKE '${target}'`;
    const json = "application/json";
    const answer = await fetch(`http://${admin}/query`, {
      method: "POST",
      headers: { ...bearer(this.tokens?.admin), "content-type": json, accept: json },
      body: JSON.stringify({ query }),
    });
    if (!answer.ok) throw new Error(`The query has failed: ${await answer.text()}`);
    return ((await answer.json()) as { rows: { id: string }[] }).rows.map(({ id }) => id);
  }

  /** Runs the command `stet`, as an operator does. */
  stet(...words: readonly string[]): Promise<{ isOk: boolean; stdout: string; stderr: string }> {
    const command = [join(this.#installation.build, "stet.mjs"), ...words];
    const env = { RESTATE_ADMIN_URL: "http://stet:9070", RESTATE_AUTH_TOKEN: this.tokens?.admin };
    return new Promise((resolve) => {
      execFile(process.execPath, command, { env, cwd: this.logs }, (error, stdout, stderr) =>
        resolve({ isOk: error === null, stdout, stderr }),
      );
    });
  }

  /** Runs a command of `stet` that changes something, and throws if it fails. */
  async operate(command: string): Promise<void> {
    const { isOk, stderr } = await this.stet(...command.split(" "), "--yes");
    if (!isOk) throw new Error(`stet ${command} has failed: ${stderr}`);
  }

  async #register(uri: string, usesHttp1 = false): Promise<void> {
    if (!this.isStet) return await this.cluster.register(uri, usesHttp1);
    const flags = usesHttp1 ? "--apply-rules --use-http1.1" : "--apply-rules";
    await this.operate(`deployments register ${uri} ${flags}`);
  }

  async #stopNode(node: ClusterNode): Promise<void> {
    const { index, name } = node;
    await this.involve(node);
    this.hasLostNode = true;
    this.cluster.signal(index, "SIGTERM");
    const exitCode = await this.cluster.exited(index);
    if (exitCode !== 0) throw new Error(`${name} has stopped with the exit code ${exitCode}`);
  }

  #probe(node: ClusterNode): Readiness {
    const { startup, readiness } = this.#installation.probes;
    return new Readiness(node, startup, readiness);
  }

  #noteCrash(name: string, more: Pick<Crash, "sparesBeforeMs"> = {}): Crash {
    const crash = { process: name, downMs: Date.now(), upMs: Number.POSITIVE_INFINITY, ...more };
    this.ledger.crashes.push(crash);
    return crash;
  }
}

/** Repeats a question of the test to the cluster, whose time limit is short for busy cores. */
export async function insist<T>(ask: () => Promise<T>): Promise<T> {
  let answer: T | undefined;
  const keep = (value: T): false => {
    answer = value;
    return false;
  };
  await until(() => ask().then(keep, String));
  return answer as T;
}

/** Each program leads a process group, which a kill can reach. Workers give up their priority. */
function launcherOf(host: number): readonly string[] {
  return host < NODE_HOSTS.length
    ? WITH_PRIORITY
    : ["setsid", "sh", "-c", 'renice 0 -p $$ >/dev/null; exec "$@"', "sh"];
}

async function startNodes(network: Network, options: SiteOptions) {
  const { target, threads, installation, isBreakable } = options;
  const ofStet = {
    STET_INGRESS__DIAL_IN_SECRET: DIAL_IN_SECRET,
    STET_STREAMS__ADVERTISED_ADDRESS: "http://stet:8080",
    ...(installation.hasEndUsers && { INGRESS__REQUIRE_TOKEN: "true", ADMIN__LISTEN_MODE: "all" }),
  };
  // The ledger learns the node of an attempt from this header, which Stet sends by default.
  const ofOracle = (index: number) => {
    const url = `http://${network.addresses(index).ingress}`;
    return { WORKER__INVOKER__ADDITIONAL_REQUEST_HEADERS: `{stet-ingress-url="${url}"}` };
  };
  return await TestCluster.start({
    target,
    network,
    nodeCount: NODE_HOSTS.length - 1,
    partitionCount: PARTITIONS,
    build: installation.build,
    ...(threads > 1 && { threads: [threads] }),
    environment: { BIND_ADDRESS: "0.0.0.0:5122" },
    environmentOf: target === "stet" ? () => ofStet : ofOracle,
    isBreakable,
    startsUnready: true,
  });
}

/** With worker.threads, the further nodes of the machine n4 are called n4.2, n4.3 and so on. */
export function namesOn({ name, process }: ClusterNode): string[] {
  return nodePids(process).map((_, at) => (at > 0 ? `${name}.${at + 1}` : name));
}

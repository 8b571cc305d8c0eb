import { setTimeout as sleep } from "node:timers/promises";
import type { OperatorReplies } from "#cluster";
import { findFreePorts } from "../../fixtures/free-ports.ts";
import { nodePids, signalProcess } from "../../fixtures/machine-nodes.ts";
import type { NodeProcess } from "../../fixtures/node-process.ts";
import { type ClusterNode, TestCluster } from "../failover/cluster.ts";
import { LoopbackNetwork } from "../failover/network.ts";
import { poll, until } from "../harness.ts";
import { type LoadReport, MixedLoad } from "./mixed-load.ts";
import { RetryingClient } from "./retrying-client.ts";
import { SeededRandom } from "./seeded-random.ts";

/** What to do in one run. */
export interface CampaignOptions {
  readonly seed: number;
  readonly kills: number;
  readonly clients: number;
  /**
   * Nodes of the machine; with several, every other crash ends only one of them. Each start of the
   * machine takes the next of these numbers.
   */
  readonly threads?: readonly number[];
  /** First of the ports, which are in a row; undefined: whatever is free. */
  readonly portBase: number | undefined;
  readonly onProgress: (line: string) => void;
}

/** How a run went. */
export interface CampaignReport extends LoadReport {
  readonly seed: number;
  readonly serverKills: number;
  /** How many of them ended one node of several. */
  readonly nodeKills: number;
  readonly deploymentKills: number;
  readonly brokenRequests: number;
}

const READY = { timeoutMs: 30_000, pauseMs: 25 };
const RESIZE = { timeoutMs: 90_000, pauseMs: 25 };
const UPTIME_MS_MAX = 3_500;
const OPERATIONS_PER_KILL = 12;
const OPERATIONS_PER_KILL_MIN = 5;
const SETTINGS = {
  // A single server is configured without peers.
  METADATA_CLIENT__ADDRESSES: "[]",
  // A killed deployment must not make its callers wait for minutes.
  DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "50ms",
  DEFAULT_RETRY_POLICY__MAX_INTERVAL: "1s",
  DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "unlimited",
};
const SERVICES = [
  ...["Counter", "LazyCounter", "Flow"],
  ...["Worker", "SuspendingWorker", "Shop", "SuspendingShop"],
];

/** Runs a campaign; rejects only if the run itself could not go on. */
export async function runCampaign(options: CampaignOptions): Promise<CampaignReport> {
  const { portBase, threads = [1] } = options;
  // Further nodes of the machine take the ports after the third. The deployment takes the last.
  const portCount = 3 + Math.max(...threads);
  const [first = 0] = portBase === undefined ? await findFreePorts(portCount) : [portBase];
  await using cluster = await TestCluster.start({
    target: "stet",
    network: new LoopbackNetwork([[first, first + 1, first + 2]]),
    nodeCount: 1,
    partitionCount: 4,
    threads,
    environment: SETTINGS,
    startsUnready: true,
  });
  return await new Campaign(options, cluster, first + portCount - 1).run();
}

class Campaign {
  readonly #options: CampaignOptions;
  readonly #cluster: TestCluster;
  readonly #server: NodeProcess;
  readonly #deploymentPort: number;
  readonly #load: MixedLoad<RetryingClient>;
  #serverKills = 0;
  #nodeKills = 0;
  #deploymentKills = 0;

  constructor(options: CampaignOptions, cluster: TestCluster, deploymentPort: number) {
    this.#options = options;
    this.#cluster = cluster;
    this.#server = (cluster.nodes[0] as ClusterNode).process;
    this.#deploymentPort = deploymentPort;
    this.#load = new MixedLoad(
      cluster,
      ([only]) => new RetryingClient(Number(only?.split(":")[1])),
    );
  }

  async run(): Promise<CampaignReport> {
    const { seed, clients, kills } = this.#options;
    const random = new SeededRandom(seed);
    await this.#load.deployment.start(String(this.#deploymentPort));
    await this.#untilReady();
    await this.#register();
    this.#load.start(clients, random);
    await this.#crashAgainAndAgain(random.fork());
    this.#progress("no more crashes, waiting for all operations to end");
    await this.#load.finish();
    await this.#checkGracefulRestart();
    await this.#checkNodes();
    return {
      seed,
      serverKills: this.#serverKills,
      nodeKills: this.#nodeKills,
      deploymentKills: this.#deploymentKills,
      brokenRequests: this.#load.ingress.brokenRequests,
      ...this.#load.report(OPERATIONS_PER_KILL_MIN * kills),
    };
  }

  async #crashAgainAndAgain(random: SeededRandom): Promise<void> {
    while (this.#serverKills < this.#options.kills) {
      // Most crashes hit a working server, some one that has not finished starting.
      const isEarly = random.chance(0.15) && this.#serverKills < this.#options.kills - 1;
      if (!isEarly) await this.#untilAtWork();
      await sleep(isEarly ? random.between(1, 600) : random.between(1, UPTIME_MS_MAX));
      if (random.chance(0.12)) await this.#crashDeployment(random);
      this.#serverKills++;
      if (this.#serverKills % 5 === 0) this.#progress(`${this.#serverKills} crashes`);
      if (this.#serverKills % 2 === 0 && this.#killNode(random)) continue;
      await this.#server.end("SIGKILL");
      if (random.chance(0.3)) await sleep(random.between(1, 500));
      this.#cluster.startNode(0);
    }
    await this.#untilReady();
  }

  /** Kills one node of several, which the machine starts again; false if there is only one. */
  #killNode(random: SeededRandom): boolean {
    const nodes = nodePids(this.#server);
    if (nodes.length < 2) return false;
    signalProcess(nodes[random.between(0, nodes.length - 1)] as number, "SIGKILL");
    this.#nodeKills++;
    return true;
  }

  /** Kills the deployment, and starts it again after a pause. */
  async #crashDeployment(random: SeededRandom): Promise<void> {
    await this.#load.deployment.kill();
    this.#deploymentKills++;
    await sleep(random.between(1, 800));
    await this.#load.deployment.start(String(this.#deploymentPort));
    await sleep(random.between(1, 500));
  }

  /** Waits for enough operations, since early crashes or a slow machine may leave too few. */
  async #untilAtWork(): Promise<void> {
    await this.#untilReady();
    const wanted = OPERATIONS_PER_KILL * (this.#serverKills + 1);
    await poll(() => this.#load.workload.finishedCount < wanted && "too few operations", READY);
  }

  #untilReady(): Promise<void> {
    return until(async () => {
      if (await this.#isReady()) return false;
      if (!this.#server.isRunning) throw new Error(`The server ended\n${this.#cluster.logTail(0)}`);
      return `the server is not ready\n${this.#cluster.logTail(0)}`;
    }, READY);
  }

  async #isReady(): Promise<boolean> {
    try {
      const ingress = await this.#load.ingress.askOnce({ method: "GET", path: "/restate/health" });
      const admin = await this.#load.admin.askOnce({ method: "GET", path: "/health" });
      return ingress.status === 200 && admin.status === 200;
    } catch {
      return false; // Not listening yet.
    }
  }

  async #register(): Promise<void> {
    const body = { uri: `http://127.0.0.1:${this.#deploymentPort}` };
    const { status, text } = await this.#load.admin.ask({ path: "/deployments", body });
    if (status >= 300) throw new Error(`Cannot register: ${status} ${text}`);
    for (const service of SERVICES) {
      const path = `/services/${service}`;
      const found = await this.#load.admin.ask({ method: "GET", path });
      if (found.status !== 200) throw new Error(`${service} is not registered: ${found.text}`);
    }
  }

  /** A stop without a crash loses nothing either. */
  async #checkGracefulRestart(): Promise<void> {
    const counters = this.#load.ledger.counters();
    const before = await Promise.all(counters.map((counter) => this.#load.dump(counter)));
    await this.#server.end("SIGTERM");
    const isClean = this.#server.exitCode === 0;
    this.#load.ledger.check("the server stops gracefully", isClean, () => this.#cluster.logTail(0));
    this.#cluster.startNode(0);
    await this.#untilReady();
    const after = await Promise.all(counters.map((counter) => this.#load.dump(counter)));
    for (const [i, { service, key }] of counters.entries()) {
      const isSame = JSON.stringify(before[i]) === JSON.stringify(after[i]);
      const name = "state is the same after a graceful restart";
      this.#load.ledger.check(name, isSame, () => `${service}/${key} changed`);
    }
  }

  /** However often the machine died while their number changed, it has the nodes that it should. */
  async #checkNodes(): Promise<void> {
    const wanted = this.#cluster.threadCount;
    const found = await poll(async () => {
      const { text } = await this.#load.admin.ask({ path: "/stet/cluster/nodes.list", body: {} });
      const { nodes } = JSON.parse(text) as OperatorReplies["nodes.list"];
      const states = nodes.map(({ nodeName, workerState }) => `${nodeName} is ${workerState}`);
      const areActive = nodes.every(({ workerState }) => workerState === "active");
      return (nodes.length !== wanted || !areActive) && states.join(", ");
    }, RESIZE);
    this.#load.ledger.check("the machine has as many nodes as it should", found === false, () => {
      return `${found}, instead of ${wanted}`;
    });
  }

  #progress(what: string): void {
    const broken = `${this.#load.ingress.brokenRequests} broken requests`;
    this.#options.onProgress(`${this.#load.progress(what)}, ${broken}`);
  }
}

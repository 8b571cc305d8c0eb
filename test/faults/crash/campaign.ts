/** One run: load, crashes, and then the question whether everything is there exactly once. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { OperatorReplies } from "#cluster";
import { copyBuild } from "../../fixtures/build-copy.ts";
import { findFreePorts } from "../../fixtures/free-ports.ts";
import { nodePids, signalProcess } from "../../fixtures/machine-nodes.ts";
import { NodeProcess } from "../../fixtures/node-process.ts";
import { Aftermath } from "./aftermath.ts";
import type { CheckResult } from "./checks.ts";
import { type DeploymentProcess, prepareDeployment } from "./deployment-process.ts";
import { Ledger } from "./ledger.ts";
import { RetryingClient } from "./retrying-client.ts";
import { SeededRandom } from "./seeded-random.ts";
import { Workload } from "./workload.ts";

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
export interface CampaignReport {
  readonly seed: number;
  readonly serverKills: number;
  /** How many of them ended one node of several. */
  readonly nodeKills: number;
  readonly deploymentKills: number;
  readonly operations: Readonly<Record<string, number>>;
  readonly brokenRequests: number;
  readonly durationMs: number;
  readonly checks: readonly CheckResult[];
  /** Logs and data, kept when a check failed. */
  readonly folder: string | undefined;
}

const READY_TIMEOUT_MS = 30_000;
const RESIZE_TIMEOUT_MS = 90_000;
const POLL_MS = 25;
const UPTIME_MS_MAX = 3_500;
const OPERATIONS_PER_KILL = 12;
const OPERATIONS_PER_KILL_MIN = 5;
const LOG_TAIL_CHARACTERS = 3_000;
const SETTINGS = {
  DEFAULT_NUM_PARTITIONS: "4",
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
  const campaign = await Campaign.open(options);
  try {
    return await campaign.run();
  } finally {
    await campaign.close();
  }
}

/** What a run is made of. */
interface CampaignPlace {
  readonly server: NodeProcess;
  /** The copy of the program. */
  readonly build: string;
  readonly deploymentPort: number;
}

class Campaign {
  readonly #options: CampaignOptions;
  readonly #folder: string;
  readonly #build: string;
  readonly #server: NodeProcess;
  readonly #deployment: DeploymentProcess;
  readonly #deploymentPort: number;
  readonly #ingress: RetryingClient;
  readonly #admin: RetryingClient;
  readonly #ledger = new Ledger();
  readonly #workload: Workload;
  readonly #aftermath: Aftermath;
  readonly #random: SeededRandom;
  #starts = 1;
  readonly #startedAtMs = performance.now();
  #serverKills = 0;
  #nodeKills = 0;
  #deploymentKills = 0;
  #keepsFolder = true;

  private constructor(options: CampaignOptions, { server, build, deploymentPort }: CampaignPlace) {
    this.#options = options;
    this.#folder = server.folder;
    this.#build = build;
    this.#server = server;
    this.#deploymentPort = deploymentPort;
    this.#deployment = prepareDeployment((report) => this.#ledger.report(report));
    this.#ingress = new RetryingClient(portOf(server.ingress));
    this.#admin = new RetryingClient(portOf(server.admin));
    this.#workload = new Workload(this.#ingress, this.#ledger);
    this.#aftermath = new Aftermath(this.#ledger, { ingress: this.#ingress, admin: this.#admin });
    this.#random = new SeededRandom(options.seed);
  }

  static async open(options: CampaignOptions): Promise<Campaign> {
    const { portBase, threads = [1] } = options;
    // Further nodes of the machine listen behind the third port.
    const portCount = 3 + Math.max(...threads);
    const [first = 0] = portBase === undefined ? await findFreePorts(portCount) : [portBase];
    const build = copyBuild();
    const server = await NodeProcess.start({
      name: "crash",
      folder: mkdtempSync(join(tmpdir(), "stet-crash-")),
      ports: [first, first + 1, first + 2],
      build,
      settings: { ...SETTINGS, WORKER__THREADS: `${threads[0]}` },
      startsUnready: true,
    });
    return new Campaign(options, { server, build, deploymentPort: first + portCount - 1 });
  }

  async run(): Promise<CampaignReport> {
    await this.#deployment.start(String(this.#deploymentPort));
    await this.#untilReady();
    await this.#register();
    const clients = this.#workload.start(this.#options.clients, this.#random);
    await this.#crashAgainAndAgain();
    this.#workload.stop();
    this.#progress("no more crashes, waiting for all operations to end");
    await this.#aftermath.checkEnds(clients);
    await this.#aftermath.checkEffects();
    await this.#checkGracefulRestart();
    await this.#checkNodes();
    return this.#report();
  }

  async close(): Promise<void> {
    this.#ingress.close();
    this.#admin.close();
    await this.#server.dispose();
    rmSync(this.#build, { recursive: true, force: true });
    await this.#deployment.kill();
    if (!this.#keepsFolder) rmSync(this.#folder, { recursive: true, force: true });
  }

  async #crashAgainAndAgain(): Promise<void> {
    const random = this.#random.fork();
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
      this.#start();
    }
    await this.#untilReady();
  }

  #start(): void {
    const { threads = [1] } = this.#options;
    this.#server.spawn({ WORKER__THREADS: `${threads[this.#starts++ % threads.length]}` });
  }

  /** Kills one node of several, which the machine starts again; false if there is only one. */
  #killNode(random: SeededRandom): boolean {
    const nodes = nodePids(this.#server);
    if (nodes.length < 2) return false;
    signalProcess(nodes[random.between(0, nodes.length - 1)] as number, "SIGKILL");
    this.#nodeKills++;
    return true;
  }

  /** Kills the services, and the server too before they are back, or not. */
  async #crashDeployment(random: SeededRandom): Promise<void> {
    await this.#deployment.kill();
    this.#deploymentKills++;
    await sleep(random.between(1, 800));
    await this.#deployment.start(String(this.#deploymentPort));
    await sleep(random.between(1, 500));
  }

  /** Waits for a server at work: short lives, or a slow machine, may have left too little done. */
  async #untilAtWork(): Promise<void> {
    await this.#untilReady();
    const wanted = OPERATIONS_PER_KILL * (this.#serverKills + 1);
    const giveUpAtMs = performance.now() + READY_TIMEOUT_MS;
    while (this.#workload.finishedCount < wanted && performance.now() < giveUpAtMs) {
      await sleep(POLL_MS);
    }
  }

  async #untilReady(): Promise<void> {
    const giveUpAtMs = performance.now() + READY_TIMEOUT_MS;
    while (!(await this.#isReady())) {
      if (!this.#server.isRunning) throw new Error(`The server ended\n${this.#logTail}`);
      if (performance.now() > giveUpAtMs) {
        throw new Error(`The server is not ready\n${this.#logTail}`);
      }
      await sleep(POLL_MS);
    }
  }

  async #isReady(): Promise<boolean> {
    try {
      const ingress = await this.#ingress.askOnce({ method: "GET", path: "/restate/health" });
      const admin = await this.#admin.askOnce({ method: "GET", path: "/health" });
      return ingress.status === 200 && admin.status === 200;
    } catch {
      return false; // Not listening yet.
    }
  }

  async #register(): Promise<void> {
    const body = { uri: `http://127.0.0.1:${this.#deploymentPort}` };
    const { status, text } = await this.#admin.ask({ path: "/deployments", body });
    if (status >= 300) throw new Error(`Cannot register: ${status} ${text}`);
    for (const service of SERVICES) {
      const path = `/services/${service}`;
      const found = await this.#admin.ask({ method: "GET", path });
      if (found.status !== 200) throw new Error(`${service} is not registered: ${found.text}`);
    }
  }

  /** A stop without a crash loses nothing either. */
  async #checkGracefulRestart(): Promise<void> {
    const counters = this.#ledger.counters();
    const before = await Promise.all(counters.map((counter) => this.#aftermath.dump(counter)));
    await this.#server.end("SIGTERM");
    const isClean = this.#server.exitCode === 0;
    this.#ledger.check("the server stops gracefully", isClean, () => this.#logTail);
    this.#start();
    await this.#untilReady();
    const after = await Promise.all(counters.map((counter) => this.#aftermath.dump(counter)));
    for (const [i, { service, key }] of counters.entries()) {
      const isSame = JSON.stringify(before[i]) === JSON.stringify(after[i]);
      const name = "state is the same after a graceful restart";
      this.#ledger.check(name, isSame, () => `${service}/${key} changed`);
    }
  }

  /** However often the machine died while their number changed, it has the nodes that it should. */
  async #checkNodes(): Promise<void> {
    const { threads = [1] } = this.#options;
    const wanted = threads[(this.#starts - 1) % threads.length];
    const giveUpAtMs = performance.now() + RESIZE_TIMEOUT_MS;
    let found = "";
    let areWanted = false;
    while (!areWanted && performance.now() < giveUpAtMs) {
      await sleep(POLL_MS);
      const { text } = await this.#admin.ask({ path: "/stet/cluster/nodes.list", body: {} });
      const { nodes } = JSON.parse(text) as OperatorReplies["nodes.list"];
      found = nodes.map(({ nodeName, workerState }) => `${nodeName} is ${workerState}`).join(", ");
      areWanted = nodes.length === wanted && nodes.every((node) => node.workerState === "active");
    }
    this.#ledger.check("the machine has as many nodes as it should", areWanted, () => {
      return `${found}, instead of ${wanted}`;
    });
  }

  #report(): CampaignReport {
    const done = this.#workload.finishedCount;
    const wanted = OPERATIONS_PER_KILL_MIN * this.#options.kills;
    this.#ledger.check("enough happened for the rest to mean something", done >= wanted, () => {
      return `${done} operations are fewer than ${wanted}`;
    });
    const checks = this.#ledger.results();
    this.#keepsFolder = checks.some((check) => check.violations.length > 0);
    return {
      seed: this.#options.seed,
      serverKills: this.#serverKills,
      nodeKills: this.#nodeKills,
      deploymentKills: this.#deploymentKills,
      operations: Object.fromEntries(this.#workload.finished),
      brokenRequests: this.#ingress.brokenRequests,
      durationMs: Math.round(performance.now() - this.#startedAtMs),
      checks,
      folder: this.#keepsFolder ? this.#folder : undefined,
    };
  }

  /** What the server logged last. */
  get #logTail(): string {
    return this.#server.log.slice(-LOG_TAIL_CHARACTERS);
  }

  #progress(what: string): void {
    const seconds = Math.round((performance.now() - this.#startedAtMs) / 1_000);
    const operations = `${this.#workload.finishedCount} operations`;
    const broken = `${this.#ingress.brokenRequests} broken requests`;
    this.#options.onProgress(`${seconds} s: ${what}, ${operations}, ${broken}`);
  }
}

function portOf(url: string): number {
  return Number(new URL(url).port);
}

/** Three nodes under load that change to another build one after the other, and back. */
import { setTimeout as sleep } from "node:timers/promises";
import { findFreePorts } from "../../fixtures/free-ports.ts";
import { Aftermath } from "../crash/aftermath.ts";
import type { CheckResult } from "../crash/checks.ts";
import { type DeploymentProcess, prepareDeployment } from "../crash/deployment-process.ts";
import { Ledger } from "../crash/ledger.ts";
import { SeededRandom } from "../crash/seeded-random.ts";
import { Workload } from "../crash/workload.ts";
import { TestCluster } from "../failover/cluster.ts";
import { finishUpgrade, verifyReplicas } from "../failover/leaders.ts";
import { NodesClient } from "./nodes-client.ts";

/** What is run. */
export interface UpgradeOptions {
  readonly seed: number;
  readonly clientCount: number;
  readonly partitionCount: number;
  /** Nodes of each machine; one if missing. */
  readonly threads?: readonly number[];
  /** Folder of the build that the nodes start with; undefined: the same as the new one. */
  readonly oldBuild: string | undefined;
  /** Whether the nodes return to the old build afterwards. */
  readonly goesBack: boolean;
  readonly onProgress: (line: string) => void;
}

/** How it went. */
export interface UpgradeReport {
  readonly restarts: number;
  readonly operations: Readonly<Record<string, number>>;
  /** Requests that met an idle connection which a node was closing, and were repeated. */
  readonly lateRequests: number;
  readonly durationMs: number;
  readonly checks: readonly CheckResult[];
  /** Logs and data of the nodes, kept when a check failed. */
  readonly folder: string | undefined;
}

const NODE_COUNT = 3;
/** Load before the first restart and between two. */
const BETWEEN_MS = 1_000;
const VERIFY_TRIES_MAX = 5;
const OPERATIONS_PER_RESTART_MIN = 20;

/** Runs an upgrade; rejects only if the run itself could not go on. */
export async function runUpgrade(options: UpgradeOptions): Promise<UpgradeReport> {
  const { oldBuild, partitionCount, threads = [1] } = options;
  const cluster = await TestCluster.ofThree({
    partitionCount,
    threads,
    // Our own questions for their health look like those of a load balancer, which nodes wait for.
    environment: { INGRESS__SHUTDOWN_DELAY: "1s" },
    ...(oldBuild === undefined ? {} : { build: oldBuild }),
  });
  const upgrade = new Upgrade(options, cluster);
  let keepsFolder = true;
  try {
    const report = await upgrade.run();
    keepsFolder = report.folder !== undefined;
    return report;
  } finally {
    await upgrade.close();
    await cluster.dispose({ keepsFolder });
  }
}

class Upgrade {
  readonly #options: UpgradeOptions;
  readonly #cluster: TestCluster;
  readonly #ledger = new Ledger();
  readonly #ingress: NodesClient;
  readonly #admin: NodesClient;
  readonly #workload: Workload;
  readonly #startedAtMs = performance.now();
  #deployment: DeploymentProcess | undefined;
  #restarts = 0;

  constructor(options: UpgradeOptions, cluster: TestCluster) {
    this.#options = options;
    this.#cluster = cluster;
    this.#ingress = new NodesClient(cluster.nodes.map(({ addresses }) => addresses.ingress));
    this.#admin = new NodesClient(cluster.nodes.map(({ addresses }) => addresses.admin));
    this.#workload = new Workload(this.#ingress, this.#ledger);
  }

  async run(): Promise<UpgradeReport> {
    const { seed, clientCount, oldBuild, goesBack } = this.#options;
    await this.#startDeployment();
    const clients = this.#workload.start(clientCount, new SeededRandom(seed));
    await sleep(BETWEEN_MS);
    await this.#restartAll("new");
    await this.#compareReplicas({ isComplete: true });
    if (goesBack) {
      await this.#restartAll("old", oldBuild);
      await this.#restartAll("new");
    }
    const format = await finishUpgrade(this.#cluster);
    this.#progress(`the upgrade is finished: format ${format}`);
    if (goesBack) await this.#restartAll("new");
    this.#workload.stop();
    this.#progress("waiting for all operations to end");
    const aftermath = new Aftermath(this.#ledger, { ingress: this.#ingress, admin: this.#admin });
    await aftermath.checkEnds(clients);
    await aftermath.checkEffects();
    return this.#report();
  }

  async close(): Promise<void> {
    this.#ingress.close();
    this.#admin.close();
    await this.#deployment?.kill();
  }

  async #startDeployment(): Promise<void> {
    const [port = 0] = await findFreePorts(1);
    this.#deployment = prepareDeployment((report) => this.#ledger.report(report));
    await this.#deployment.start(String(port));
    await this.#cluster.register(`http://127.0.0.1:${port}`);
  }

  /** Stops each node gracefully and starts it with the other build on its data. */
  async #restartAll(title: string, build?: string): Promise<void> {
    const cluster = this.#cluster;
    cluster.use(build);
    for (const { index, name } of cluster.nodes) {
      this.#progress(`${name} changes to the ${title} build`);
      cluster.signal(index, "SIGTERM");
      const exitCode = await cluster.exited(index);
      this.#ledger.check("every node stops gracefully", exitCode === 0, () => {
        return `${name} ended with ${exitCode}: ${cluster.logTail(index)}`;
      });
      cluster.startNode(index);
      await cluster.waitUntilSettled();
      this.#restarts++;
      await this.#compareReplicas({ isComplete: false });
      await sleep(BETWEEN_MS);
    }
  }

  /** Compares what can be compared: leaders of earlier builds may not do it on request. */
  async #compareReplicas({ isComplete }: { readonly isComplete: boolean }): Promise<void> {
    let verified = await verifyReplicas(this.#cluster);
    // A leader that hands over at that moment compares nothing; the next one does.
    for (let tries = 1; isComplete && tries < VERIFY_TRIES_MAX; tries++) {
      if (verified.every(({ kind }) => kind !== "unknown")) break;
      await sleep(BETWEEN_MS);
      verified = await verifyReplicas(this.#cluster);
    }
    for (const partition of verified) {
      const { kind, count } = partition;
      const violation = (): string => JSON.stringify(partition);
      const isSame = kind === "equal" || kind === "unknown";
      this.#ledger.check("replicas of a partition do not differ", isSame, violation);
      if (!isComplete) continue;
      const isCompared = kind === "equal" && count === NODE_COUNT;
      this.#ledger.check("all replicas are compared after the upgrade", isCompared, violation);
    }
  }

  #report(): UpgradeReport {
    const errorCount = this.#ingress.errorCount + this.#admin.errorCount;
    this.#ledger.check("no client sees an error", errorCount === 0, () => {
      const errors = [...this.#ingress.errors, ...this.#admin.errors];
      return `${errorCount} errors\n    ${errors.join("\n    ")}`;
    });
    for (const { name, process } of this.#cluster.nodes) {
      const errors = readErrors(process.log);
      this.#ledger.check("no node logs an error", errors.length === 0, () => {
        return `${name}: ${errors.length} errors\n    ${errors.slice(0, 5).join("\n    ")}`;
      });
    }
    const done = this.#workload.finishedCount;
    const wanted = OPERATIONS_PER_RESTART_MIN * this.#restarts;
    this.#ledger.check("enough happened for the rest to mean something", done >= wanted, () => {
      return `${done} operations are fewer than ${wanted}`;
    });
    const checks = this.#ledger.results();
    const hasFailed = checks.some(({ violations }) => violations.length > 0);
    return {
      restarts: this.#restarts,
      operations: Object.fromEntries(this.#workload.finished),
      lateRequests: this.#ingress.lateCount + this.#admin.lateCount,
      durationMs: Math.round(performance.now() - this.#startedAtMs),
      checks,
      folder: hasFailed ? this.#cluster.folder : undefined,
    };
  }

  #progress(what: string): void {
    const seconds = Math.round((performance.now() - this.#startedAtMs) / 1_000);
    const errors = `${this.#ingress.errorCount} errors`;
    this.#options.onProgress(
      `${seconds} s: ${what}, ${this.#workload.finishedCount} operations, ${errors}`,
    );
  }
}

/** Lines of a log that say that something is wrong with the node. */
function readErrors(log: string): readonly string[] {
  return log
    .split("\n")
    .filter((line) => /"level":"(?:error|fatal)"/i.test(line) || /^\S*Error/.test(line));
}

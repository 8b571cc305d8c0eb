/** The load that `crash` and `upgrade` run beside their faults, and the count that follows it. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ForkedProcess } from "#fixtures/forked-process";
import { print, sumUp } from "../command.ts";
import type { TestCluster } from "../failover/cluster.ts";
import { poll } from "../harness.ts";
import { type CheckResult, formatChecks } from "./checks.ts";
import type { DeploymentReport } from "./deployment-report.ts";
import { type CounterName, Ledger } from "./ledger.ts";
import type { Asker } from "./retrying-client.ts";
import type { SeededRandom } from "./seeded-random.ts";
import { Workload } from "./workload.ts";

export interface LoadReport {
  readonly operations: Readonly<Record<string, number>>;
  readonly durationMs: number;
  readonly checks: readonly CheckResult[];
  /** The logs and data of the nodes, which stay if a check has failed. */
  readonly folder: string | undefined;
}

/** What the handler `dump` of a counter returns. */
interface CounterState {
  readonly count: number;
  readonly done: string[];
  readonly owner: string | null;
}

const DEPLOYMENT = join(import.meta.dirname, "deployment.ts");
const DRAIN = { timeoutMs: 90_000, pauseMs: 250 };

export class MixedLoad<Client extends Asker & { close(): void }> {
  readonly ledger = new Ledger();
  readonly ingress: Client;
  readonly admin: Client;
  readonly workload: Workload;
  /** The process with the services. Its argument is the port to listen on. */
  readonly deployment = new ForkedProcess<DeploymentReport>(DEPLOYMENT, {
    onMessage: (report) => {
      if (report.kind !== "ready") this.ledger.report(report);
    },
  });
  readonly #cluster: TestCluster;
  readonly #startedAtMs = performance.now();
  #clients: readonly Promise<void>[] = [];

  /** @param connect creates a client for one port of all nodes, each given as `host:port` */
  constructor(cluster: TestCluster, connect: (addresses: readonly string[]) => Client) {
    this.#cluster = cluster;
    this.ingress = connect(cluster.nodes.map(({ addresses }) => addresses.ingress));
    this.admin = connect(cluster.nodes.map(({ addresses }) => addresses.admin));
    this.workload = new Workload(this.ingress, this.ledger);
    // A run that throws never reaches `report`, and its logs have to stay too.
    cluster.keepsFolder = true;
    cluster.onClose(() => this.deployment.kill());
    for (const client of [this.ingress, this.admin]) cluster.onClose(() => client.close());
  }

  start(clientCount: number, random: SeededRandom): void {
    this.#clients = this.workload.start(clientCount, random);
  }

  /** Stops the clients, waits for all work to end, and compares its effects with the ledger. */
  async finish(): Promise<void> {
    const { ledger } = this;
    this.workload.stop();
    const ended = Promise.all(this.#clients).then(() => true);
    const isEnded = await Promise.race([ended, sleep(DRAIN.timeoutMs, false, { ref: false })]);
    ledger.check("every operation ends", isEnded, () => {
      return `after ${DRAIN.timeoutMs} ms some clients still wait`;
    });
    const open = await poll(() => this.#openInvocations(), DRAIN);
    ledger.check("every invocation ends", open === false, () => `${open}`);
    for (const counter of ledger.counters()) ledger.checkCounter(counter, await this.dump(counter));
    ledger.checkGroups();
    ledger.checkSteps();
    ledger.checkFirings();
  }

  async dump({ service, key }: CounterName): Promise<CounterState> {
    const { status, text } = await this.ingress.ask({ path: `/${service}/${key}/dump` });
    if (status !== 200) throw new Error(`Cannot read ${service}/${key}: ${status} ${text}`);
    return JSON.parse(text) as CounterState;
  }

  /** Adds the time and the number of operations to a line of progress. */
  progress(what: string): string {
    const seconds = Math.round((performance.now() - this.#startedAtMs) / 1_000);
    return `${seconds} s: ${what}, ${this.workload.finishedCount} operations`;
  }

  /** @param wanted the run fails with fewer operations than this */
  report(wanted: number): LoadReport {
    const done = this.workload.finishedCount;
    this.ledger.check("enough happened for the rest to mean something", done >= wanted, () => {
      return `${done} operations are fewer than ${wanted}`;
    });
    const checks = this.ledger.results();
    this.#cluster.keepsFolder = checks.some(({ violations }) => violations.length > 0);
    return {
      operations: Object.fromEntries(this.workload.finished),
      durationMs: Math.round(performance.now() - this.#startedAtMs),
      checks,
      folder: this.#cluster.keepsFolder ? this.#cluster.folder : undefined,
    };
  }

  async #openInvocations(): Promise<string | false> {
    const columns = "id, target, status, retry_count, last_failure";
    const query = `SELECT ${columns} FROM sys_invocation WHERE status <> 'completed' LIMIT 20`;
    const { status, text } = await this.admin.ask({ path: "/query", body: { query } });
    if (status !== 200) return `the query was answered ${status} ${text}`;
    const { rows } = JSON.parse(text) as { rows: unknown[] };
    return rows.length > 0 && rows.map((row) => JSON.stringify(row)).join("\n    ");
  }
}

/** Prints a report with a summary of the faults, and returns the exit code. */
export function printReport(report: LoadReport, faults: string): number {
  const { checks, operations, durationMs, folder } = report;
  for (const line of ["", ...formatChecks(checks)]) print(line);
  const counts = Object.entries(operations).map(([kind, count]) => `${count} ${kind}`);
  print(`\noperations: ${counts.join(", ")}`);
  print(`${faults}, ${Math.round(durationMs / 1_000)} s`);
  if (folder !== undefined) print(`data and logs of the nodes: ${folder}`);
  return sumUp(checks);
}

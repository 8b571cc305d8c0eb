/** Calls that wait for a retry all through an upgrade. */
import { once } from "node:events";
import { createServer, type Http2Session } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { findFreePorts } from "#fixtures/free-ports";
import type { MixedLoad } from "../crash/mixed-load.ts";
import type { TestCluster } from "../failover/cluster.ts";
import { poll, until } from "../harness.ts";
import type { NodesClient } from "./nodes-client.ts";

/** The delay of each handler of the bank. Only `patient` has no limit of attempts. */
const DELAYS_MS = { byPolicy: 3_600_000, byStep: 3_600_000, patient: 20_000 };
const ATTEMPTS = 3;
const PAYMENTS_PER_HANDLER = 12;
/** Each node gets more than the thousand calls that it keeps in memory. */
const STRANDED_CALLS = { before: 3_600, after: 600 };
const SENDERS = 20;
/** The nodes learn of the new format within this time. */
const SPREAD_MS = 2_000;

/** When a call is sent: before the upgrade begins, or after it is finished. */
type Cohort = keyof typeof STRANDED_CALLS;

interface Payment {
  readonly handler: keyof typeof DELAYS_MS;
  readonly cohort: Cohort;
  /** Its step has started at these times, and has failed at once. */
  readonly startsMs: number[];
}

/** The bank refuses all payments until the end, and the archive is down until then. */
export class WaitingRetries {
  readonly #cluster: TestCluster;
  readonly #load: MixedLoad<NodesClient>;
  readonly #payments = new Map<string, Payment>();
  /** These calls of the archive have not run yet. */
  readonly #stranded = new Set<string>();
  #archivePort = 0;
  #isBankOpen = false;
  #finishedAtMs = Number.POSITIVE_INFINITY;
  #countsBeforeRestart: ReadonlyMap<string, number> = new Map();

  constructor(cluster: TestCluster, load: MixedLoad<NodesClient>) {
    this.#cluster = cluster;
    this.#load = load;
  }

  /** Call this before the first restart. */
  async begin(): Promise<void> {
    const [bankPort = 0, archivePort = 0] = await findFreePorts(2);
    this.#archivePort = archivePort;
    await this.#serve(this.#bank(), bankPort);
    const closeArchive = await this.#serve(this.#archive(), archivePort);
    for (const port of [bankPort, archivePort]) {
      await this.#cluster.register(`http://127.0.0.1:${port}`);
    }
    closeArchive();
    await this.#send("before");
  }

  /** Call this between the finish of the upgrade and the next restart. */
  async noteFinish(): Promise<void> {
    await sleep(SPREAD_MS);
    this.#finishedAtMs = Date.now();
    await this.#send("after");
    this.#countsBeforeRestart = await this.#readCounts();
  }

  /** Call this after that restart. It judges the retries, and lets all calls end. */
  async end(): Promise<void> {
    const { ledger } = this.#load;
    const fallen = await poll(() => this.#findFallenCounts(), { timeoutMs: 10_000 });
    ledger.check("after the finish, SQL shows no lower count", fallen === false, () => `${fallen}`);
    for (const [name, payment] of this.#payments) {
      // The retry that was planned before the finish keeps its time too.
      const times = payment.startsMs.slice(-this.#startsAfterFinish(payment).length - 1);
      const gaps = times.slice(1).map((ms, index) => ms - (times[index] as number));
      const isPunctual = gaps.every((ms) => ms >= DELAYS_MS[payment.handler]);
      ledger.check(
        "after the finish, no retry comes early",
        isPunctual,
        () => `${name}: ${gaps} ms`,
      );
    }
    await this.#useUpAttempts();
    for (const [name, payment] of this.#payments) {
      if (payment.handler === "patient") continue;
      // An earlier call may have used some of its attempts before the finish.
      const { length } = this.#startsAfterFinish(payment);
      const isRight = payment.cohort === "after" ? length === ATTEMPTS : length <= ATTEMPTS;
      ledger.check("after the finish, a call keeps its count", isRight, () => `${name}: ${length}`);
    }
    this.#isBankOpen = true;
    await this.#serve(this.#archive(), this.#archivePort);
    const left = await poll(() => this.#stranded.size > 0 && `${this.#stranded.size} have not`);
    ledger.check("the calls that waited out an outage run", left === false, () => `${left}`);
  }

  #startsAfterFinish({ startsMs }: Payment): number[] {
    return startsMs.filter((ms) => ms >= this.#finishedAtMs);
  }

  async #send(cohort: Cohort): Promise<void> {
    const calls: (readonly [path: string, name: string])[] = [];
    for (const handler of Object.keys(DELAYS_MS) as Payment["handler"][]) {
      for (let index = 0; index < PAYMENTS_PER_HANDLER; index++) {
        const name = `${cohort}-${handler}-${index}`;
        this.#payments.set(name, { handler, cohort, startsMs: [] });
        calls.push([`/Bank/${handler}/send`, name]);
      }
    }
    for (let index = 0; index < STRANDED_CALLS[cohort]; index++) {
      this.#stranded.add(`${cohort}-${index}`);
      calls.push(["/Archive/store/send", `${cohort}-${index}`]);
    }
    const queue = calls.values();
    const sender = async (): Promise<void> => {
      for (const [path, name] of queue) {
        const { status, text } = await this.#load.ingress.ask({
          path,
          body: name,
          idempotencyKey: name,
        });
        if (status !== 202) throw new Error(`${path} is answered with ${status} ${text}`);
      }
    };
    await Promise.all(Array.from({ length: SENDERS }, sender));
    const hasStarted = ({ startsMs }: Payment): boolean => startsMs.length > 0;
    await until(() => ![...this.#payments.values()].every(hasStarted) && "a payment has not begun");
  }

  /** Returns the attempts so far of the calls that were sent after the finish. */
  async #readCounts(): Promise<ReadonlyMap<string, number>> {
    const rows = await this.#select("idempotency_key LIKE 'after-%'");
    return new Map(rows.map((row) => [row.idempotency_key, row.retry_count ?? 0]));
  }

  async #findFallenCounts(): Promise<string | false> {
    const now = await this.#readCounts();
    const fallen = [...this.#countsBeforeRestart]
      .filter(([name, count]) => (now.get(name) ?? 0) < count)
      .map(([name, count]) => `${name} from ${count} to ${now.get(name)}`);
    return fallen.length > 0 && `${fallen.length} have fallen, such as ${fallen.slice(0, 3)}`;
  }

  /** Skips the hours of waiting, as an operator can, until those payments have failed for good. */
  async #useUpAttempts(): Promise<void> {
    await until(async () => {
      const rows = await this.#select("target IN ('Bank/byPolicy', 'Bank/byStep')");
      for (const { id } of rows) {
        await this.#load.admin.ask({ method: "PATCH", path: `/invocations/${id}/resume` });
      }
      return rows.length > 0 && `${rows.length} payments have not ended`;
    });
  }

  /** Returns the unfinished calls that meet a condition. */
  async #select(condition: string) {
    const columns = "id, idempotency_key, retry_count";
    const query = `SELECT ${columns} FROM sys_invocation WHERE status <> 'completed' AND ${condition}`;
    const { status, text } = await this.#load.admin.ask({ path: "/query", body: { query } });
    if (status !== 200) throw new Error(`A query is answered with ${status} ${text}`);
    type Row = { id: string; idempotency_key: string; retry_count?: number };
    return (JSON.parse(text) as { rows: Row[] }).rows;
  }

  #bank() {
    const pay = (context: restate.Context, name: string, options: restate.RunOptions<void>) =>
      context.run(
        "pay",
        () => {
          if (this.#isBankOpen) return;
          this.#payments.get(name)?.startsMs.push(Date.now());
          throw new Error("The bank is closed");
        },
        options,
      );
    const every = (ms: number) => ({ initialRetryInterval: ms, maxRetryInterval: ms });
    const intervals = { initialInterval: DELAYS_MS.byPolicy, maxInterval: DELAYS_MS.byPolicy };
    return restate.service({
      name: "Bank",
      handlers: {
        byPolicy: restate.handlers.handler(
          { retryPolicy: { ...intervals, maxAttempts: ATTEMPTS, onMaxAttempts: "kill" } },
          (context: restate.Context, name: string) => pay(context, name, {}),
        ),
        byStep: (context: restate.Context, name: string) =>
          pay(context, name, { ...every(DELAYS_MS.byStep), maxRetryAttempts: ATTEMPTS }),
        patient: (context: restate.Context, name: string) =>
          pay(context, name, every(DELAYS_MS.patient)),
      },
    });
  }

  #archive() {
    const store = async (_: restate.Context, name: string) => this.#stranded.delete(name);
    return restate.service({ name: "Archive", handlers: { store } });
  }

  /** Returns a function that takes the deployment down. It also ends with the cluster. */
  async #serve(service: restate.ServiceDefinition<string, unknown>, port: number) {
    const handler = restate.createEndpointHandler({ services: [service], logger: () => {} });
    const sessions = new Set<Http2Session>();
    const server = createServer(handler).on("session", (session) => sessions.add(session));
    await once(server.listen(port, "127.0.0.1"), "listening");
    const close = (): void => {
      server.close();
      for (const session of sessions) session.destroy();
    };
    this.#cluster.onClose(close);
    return close;
  }
}

/** When the load is over: whether everything ends, and whether all effects are there once. */
import { setTimeout as sleep } from "node:timers/promises";
import type { CounterName, Ledger } from "./ledger.ts";
import type { Asker } from "./retrying-client.ts";

/** Where to ask. */
export interface AftermathClients {
  readonly ingress: Asker;
  readonly admin: Asker;
}

/** State of a counter, as its handler tells it. */
export interface CounterState {
  readonly count: number;
  readonly done: string[];
  readonly owner: string | null;
}

const DRAIN_TIMEOUT_MS = 90_000;
const POLL_MS = 250;

/** Asks what is left, and enters it in the ledger. */
export class Aftermath {
  readonly #ledger: Ledger;
  readonly #clients: AftermathClients;

  constructor(ledger: Ledger, clients: AftermathClients) {
    this.#ledger = ledger;
    this.#clients = clients;
  }

  /** Lets what was begun come to an end: what clients wait for, then every invocation. */
  async checkEnds(clients: readonly Promise<void>[]): Promise<void> {
    const ended = Promise.all(clients).then(() => true);
    const isEnded = await Promise.race([ended, afterMs(DRAIN_TIMEOUT_MS)]);
    this.#ledger.check("every operation ends", isEnded === true, () => {
      return `after ${DRAIN_TIMEOUT_MS} ms some clients still wait`;
    });
    const giveUpAtMs = performance.now() + DRAIN_TIMEOUT_MS;
    let open = await this.#openInvocations();
    while (open.length > 0 && performance.now() < giveUpAtMs) {
      await sleep(POLL_MS);
      open = await this.#openInvocations();
    }
    this.#ledger.check("every invocation ends", open.length === 0, () => open.join("\n    "));
  }

  /** Compares counters and timers with what was acknowledged. */
  async checkEffects(): Promise<void> {
    for (const counter of this.#ledger.counters()) {
      this.#ledger.checkCounter(counter, await this.dump(counter));
    }
    this.#ledger.checkFirings();
  }

  async dump({ service, key }: CounterName): Promise<CounterState> {
    const { status, text } = await this.#clients.ingress.ask({ path: `/${service}/${key}/dump` });
    if (status !== 200) throw new Error(`Cannot read ${service}/${key}: ${status} ${text}`);
    return JSON.parse(text) as CounterState;
  }

  async #openInvocations(): Promise<string[]> {
    const columns = "id, target, status, retry_count, last_failure";
    const query = `SELECT ${columns} FROM sys_invocation WHERE status <> 'completed' LIMIT 20`;
    const { status, text } = await this.#clients.admin.ask({ path: "/query", body: { query } });
    if (status !== 200) return [`the query was answered ${status} ${text}`];
    const { rows } = JSON.parse(text) as { rows: unknown[] };
    return rows.map((row) => JSON.stringify(row));
  }
}

function afterMs(durationMs: number): Promise<undefined> {
  const { promise, resolve } = Promise.withResolvers<undefined>();
  setTimeout(() => resolve(undefined), durationMs).unref();
  return promise;
}

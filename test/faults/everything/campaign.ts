/** The cluster with everything turned on, the systems around it, and their work. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { BackupList } from "#core/api-types/backups";
import type { Moto } from "#fixtures/moto";
import type { SeededRandom } from "../crash/seeded-random.ts";
import type { DeploymentProcess } from "../failover/deployment-process.ts";
import { PATIENCE_MS, until } from "../harness.ts";
import type { Runs } from "./bank.ts";
import type { Books, Ledger } from "./ledger.ts";
import { FeedReader, type Webhooks } from "./listeners.ts";
import type { Machines } from "./machines.ts";
import { NodesClient } from "./nodes-client.ts";
import { HttpSource, type KafkaSource, type OutboxSource, type Source } from "./sources.ts";

/** Then a client takes a node for frozen, and asks the next one. */
const ATTEMPT_MS = 10_000;
/** What an order that waits may add to a bound for hangs. */
const ORDER_MS_MAX = 20;
const FEED_PAUSE_MS = 500;

export interface Parts {
  readonly machines: Machines;
  readonly ledger: Ledger;
  readonly webhooks: Webhooks;
  readonly deployment: DeploymentProcess;
  readonly kafka: KafkaSource | undefined;
  readonly outbox: OutboxSource | undefined;
  readonly moto: Moto | undefined;
  readonly random: SeededRandom;
  readonly onProgress: (line: string) => void;
}

export class Campaign {
  readonly parts: Parts;
  readonly ingress: NodesClient;
  readonly http: HttpSource;
  readonly sources: readonly Source[];
  readonly reader: FeedReader;
  /** Rejects when a source or the reader has failed. */
  readonly failure = Promise.withResolvers<never>();
  readonly #admin: NodesClient;
  #reading = new AbortController();
  #loops: readonly Promise<void>[] = [];
  #names = 0;

  constructor(parts: Parts) {
    this.parts = parts;
    this.ingress = new NodesClient(parts.machines.urls("ingress"), ATTEMPT_MS);
    this.#admin = new NodesClient(parts.machines.urls("admin"), ATTEMPT_MS);
    this.http = new HttpSource(parts.ledger, this.ingress);
    this.sources = [this.http, parts.kafka, parts.outbox].filter((each) => each !== undefined);
    this.reader = this.newReader();
  }

  async setUp(isPooled: boolean): Promise<void> {
    const { machines, webhooks, deployment, kafka, outbox } = this.parts;
    await machines.stet(`deployments register ${deployment.uri} --extra-header x-release=before`);
    const url = webhooks.receiver.urlOf("before");
    await this.changeSecret(`set books --url ${url} --header x-release:before`);
    await machines.stet("events rules set moved Bank/move --on succeeded --to books");
    await machines.stet("change-feed enable --service Account");
    await Promise.all([
      this.http.subscribe(machines),
      kafka?.subscribe(machines),
      outbox?.subscribe(machines, isPooled),
    ]);
  }

  start(): void {
    this.#reading = new AbortController();
    this.#loops = [...this.sources.map((source) => source.run()), this.#read(this.#reading.signal)];
    for (const loop of this.#loops) loop.catch(this.failure.reject);
  }

  /** @param gently the HTTP clients wait for their answers */
  async stop(gently: boolean): Promise<void> {
    this.#reading.abort();
    await Promise.all(this.sources.map((source) => source.stop(gently)));
    await Promise.all(this.#loops);
    this.#reading = new AbortController();
  }

  /** Waits until a new transfer of each source has gone through, behind so many orders. */
  async whenWorking(backlog = 0): Promise<void> {
    const sinceMs = Date.now();
    const isWorking = ({ entries }: Source) =>
      entries.some(([, orders]) =>
        orders
          .slice(-50)
          .some(({ askedMs, acknowledgedMs }) => askedMs > sinceMs && acknowledgedMs),
      );
    await until(
      async () => {
        const idle = this.sources.find((source) => !isWorking(source));
        return idle !== undefined && `no order of ${idle.name} has gone through`;
      },
      { pauseMs: 100, timeoutMs: PATIENCE_MS + backlog * ORDER_MS_MAX },
    );
  }

  /** For a token, a scope or the like. */
  newName(kind: string): string {
    return `${kind}-${++this.#names}`;
  }

  newReader(): FeedReader {
    const ask = (path: string) =>
      this.#admin.ask(path, { headers: this.#headers(), signal: this.#reading.signal });
    return new FeedReader(ask, this.parts.ledger);
  }

  /** @param line what follows `stet events destinations` */
  changeSecret(line: string): Promise<void> {
    const { machines, webhooks } = this.parts;
    return webhooks.changeSecret((secret) => {
      writeFileSync(join(machines.folder, "secret"), secret);
      return machines.stet(`events destinations ${line} --secret-file secret`);
    });
  }

  /** Calls `Prices/quote` on each machine, always as the same call; returns the answers. */
  quote(scope: string, token = this.parts.machines.token): Promise<string[]> {
    const headers = { ...this.#headers(token), "idempotency-key": "quote" };
    const init = { method: "POST", headers, body: JSON.stringify(`confidential ${scope}`) };
    const ask = async (url: string) => {
      const { status, text } = await new NodesClient([url]).ask(
        `restate/scope/${scope}/call/Prices/quote`,
        init,
      );
      return `${status} ${text}`;
    };
    return Promise.all(this.parts.machines.urls("ingress").map(ask));
  }

  /** The folders in the store, with their backups and the moments that can be restored. */
  async backups(): Promise<readonly BackupList[]> {
    const { machines } = this.parts;
    const line = `backup list --config-file ${machines.configuration}`;
    return (await machines.json<{ clusters: BackupList[] }>(line)).clusters;
  }

  /** @param flags lead to another cluster */
  async values<Value>(service: string, ...flags: string[]): Promise<Map<string, Value>> {
    const sql = `SELECT service_key, value_utf8 FROM state WHERE service_name = '${service}'`;
    const rows = await this.parts.machines.json<Record<string, string>[]>("sql", sql, ...flags);
    return new Map(
      rows.map((row) => [`${row["service_key"]}`, JSON.parse(`${row["value_utf8"]}`)]),
    );
  }

  /** Waits until the bank has nothing left to do, and reads its state. */
  async books(...flags: string[]): Promise<Books> {
    const sql = `SELECT id, target, status FROM sys_invocation
      WHERE target_service_name IN ('Teller', 'Bank', 'Account') AND status != 'completed' LIMIT 3`;
    const look = async () => {
      const open = await this.parts.machines.json<unknown[]>("sql", sql, ...flags);
      return open.length > 0 && `invocations do not end: ${JSON.stringify(open)}`;
    };
    // One look can miss a call on its way between two partitions. The first may take minutes, since
    // it builds the SQL index.
    await until(async () => (await look()) || sleep(1_000).then(look), { pauseMs: 1_000 });
    const taken = await this.values<Runs>("Teller", ...flags);
    return { taken, balances: await this.values<number>("Account", ...flags) };
  }

  async #read(signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleep(FEED_PAUSE_MS)) {
      const refusal = await this.reader.catchUp();
      if (refusal !== undefined && !signal.aborted) throw new Error(`The feed says ${refusal}`);
    }
  }

  #headers(token = this.parts.machines.token) {
    return { authorization: `Bearer ${token}`, "content-type": "application/json" };
  }
}

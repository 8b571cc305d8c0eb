/** Where orders come from: HTTP clients, a Kafka topic, and an outbox in PostgreSQL. */
import { setTimeout as sleep } from "node:timers/promises";
import { PASSWORD, type Postgres } from "#fixtures/postgres";
import type { TestBroker } from "../../compat/kafka/broker.ts";
import { USER } from "../../compat/kafka/broker-settings.ts";
import { until } from "../harness.ts";
import type { Entry, Ledger } from "./ledger.ts";
import type { Machines } from "./machines.ts";
import type { NodesClient } from "./nodes-client.ts";

/** Between two transfers of a source: more than two shared cores carry would only fill queues. */
const PAUSE_MS = 500;
const WRITE_ORDERS = 5_000;

export type SourceName = "http" | "kafka" | "outbox";

export abstract class Source {
  readonly name: SourceName;
  /** Of its subscription. */
  id = "";
  protected readonly ledger: Ledger;
  protected running = new AbortController();
  readonly #tellers: number;
  #count = 0;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(name: SourceName, ledger: Ledger, tellers: number) {
    this.name = name;
    this.ledger = ledger;
    this.#tellers = tellers;
  }

  /** By teller. */
  get entries(): readonly [string, Entry[]][] {
    return [...this.ledger.entries].filter(([teller]) => teller.startsWith(this.name));
  }

  /** Makes transfers until `stop`. */
  async run(): Promise<void> {
    this.running = new AbortController();
    for (const { signal } = this.running; !signal.aborted; await sleep(PAUSE_MS)) {
      await this.alone(async () => {
        if (!signal.aborted) await this.write(this.#orders(1, true));
      });
    }
  }

  /** @param gently the write that is under way ends first */
  async stop(gently: boolean): Promise<void> {
    if (!gently) this.running.abort();
    await this.alone(async () => this.running.abort());
  }

  /** Writes many orders at once, so that a fault strikes while Stet takes them. */
  burst(count: number): Promise<void> {
    return this.alone(async () => {
      for (let left = count; left > 0; left -= WRITE_ORDERS) {
        await this.write(this.#orders(Math.min(left, WRITE_ORDERS), false));
      }
    });
  }

  /** Writes nothing else meanwhile: a write that fails would leave the ledger in doubt. */
  alone(act: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(act);
    this.#queue = done.catch(() => {});
    return done;
  }

  abstract write(entries: readonly Entry[]): Promise<void>;

  #orders(count: number, movesMoney: boolean): Entry[] {
    const teller = () => `${this.name}-${this.#count++ % this.#tellers}`;
    return Array.from({ length: count }, () => this.ledger.order(teller(), movesMoney));
  }
}

const inputOf = ({ number, transfer }: Entry) => JSON.stringify({ number, transfer });

export class HttpSource extends Source {
  readonly #ingress: NodesClient;
  #token = "";

  constructor(ledger: Ledger, ingress: NodesClient) {
    super("http", ledger, 4);
    this.#ingress = ingress;
  }

  async subscribe(machines: Machines): Promise<void> {
    this.#token = (await machines.stet("access create clients --role caller")).trim();
  }

  /** The tellers are called at once, each with one order after the other. */
  async write(entries: readonly Entry[], signal = this.running.signal): Promise<void> {
    const call = async (entry: Entry) => {
      const headers = {
        authorization: `Bearer ${this.#token}`,
        "content-type": "application/json",
        "idempotency-key": `${entry.number}`,
      };
      const init = { method: "POST", headers, body: inputOf(entry), signal };
      const { status, text } = await this.#ingress.ask(`Teller/${entry.teller}/take`, init);
      if (status === 200) entry.acknowledgedMs ??= Date.now();
      else if (!signal.aborted) throw new Error(`A call was answered with ${status} ${text}`);
    };
    const queues = [...Map.groupBy(entries, ({ teller }) => teller).values()];
    await Promise.all(
      queues.map(async (queue) => {
        for (const entry of queue) await call(entry);
      }),
    );
  }
}

export class KafkaSource extends Source {
  readonly broker: TestBroker;

  constructor(ledger: Ledger, tellers: number, broker: TestBroker) {
    super("kafka", ledger, tellers);
    this.broker = broker;
  }

  async subscribe(machines: Machines): Promise<void> {
    await this.broker.createTopic("orders", { partitions: 6 });
    await this.broker.createTopic("changes");
    await machines.stet(
      `kafka-clusters create main bootstrap.servers=${this.broker.addresses.sasl}`,
      ...["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256"],
      ...[`sasl.username=${USER.name}`, `sasl.password=${USER.password}`],
    );
    const line = "subscriptions create kafka://main/orders service://Teller/take";
    this.id = (await machines.json<{ id: string }>(line, "session.timeout.ms=4000")).id;
    await machines.stet("change-feed enable --kafka main/changes");
  }

  write(entries: readonly Entry[]): Promise<void> {
    const messages = entries.map((entry) => ({ key: entry.teller, value: inputOf(entry) }));
    return this.broker.write("orders", messages);
  }
}

/** Transactions that are open at once, and commit in the opposite order of their ids. */
const WRITERS = 2;
const indexOf = (teller: string) => Number(teller.split("-")[1]);

/** Half of the tellers of an outbox get rows with idempotency keys, which would hide a repeat. */
export const hasKeys = (teller: string) => indexOf(teller) % 4 > 1;

export class OutboxSource extends Source {
  readonly postgres: Postgres;

  constructor(ledger: Ledger, tellers: number, postgres: Postgres) {
    super("outbox", ledger, tellers);
    this.postgres = postgres;
  }

  async subscribe(machines: Machines, isPooled: boolean): Promise<void> {
    const { postgres } = this;
    await postgres.query(await machines.stet("subscriptions outbox-sql"));
    await postgres.query(`CREATE USER stet PASSWORD '${PASSWORD}';
      GRANT SELECT, UPDATE, DELETE ON stet_outbox TO stet;
      GRANT UPDATE ON SEQUENCE stet_outbox_offsets TO stet`);
    const port = isPooled ? await postgres.startPooler("stet") : postgres.port;
    const secrets = postgres.write("secrets.properties", `password=${PASSWORD}\n`);
    const line = `subscriptions create postgres://stet@127.0.0.1:${port}/postgres -f ${secrets}`;
    this.id = (await machines.json<{ id: string }>(line)).id;
  }

  /** Each transaction has its own tellers; one more has all rows again, and is rolled back. */
  async write(entries: readonly Entry[]): Promise<void> {
    const sql = `INSERT INTO stet_outbox (target, key, payload, idempotency_key)
      SELECT 'Teller/take', * FROM unnest($1::text[], $2::json[], $3::text[])`;
    const clients = [];
    for (let writer = 0; writer <= WRITERS; writer++) {
      const own = entries.filter(({ teller }) =>
        [WRITERS, indexOf(teller) % WRITERS].includes(writer),
      );
      const keys = own.map(({ teller, number }) => (hasKeys(teller) ? `${number}` : null));
      const client = await this.postgres.connect();
      clients.unshift(client);
      await client.query("BEGIN");
      await client.query(sql, [own.map(({ teller }) => teller), own.map(inputOf), keys]);
    }
    for (const [index, client] of clients.entries()) {
      await client.query(index === 0 ? "ROLLBACK" : "COMMIT");
      client.release();
    }
  }

  /** Returns while rows are claimed, unless the reader is too quick for that. */
  override async burst(count: number): Promise<void> {
    await super.burst(count);
    const sql = "SELECT FROM stet_outbox HAVING count(*) = 0 OR count(stet_offset) > 0";
    await until(async () => (await this.postgres.query(sql)).length === 0 && "no row is read", {
      pauseMs: 20,
    });
  }

  /** The number of the first row that waits, by teller. */
  async waiting(): Promise<ReadonlyMap<string, number>> {
    const sql = "SELECT key, min((payload->>'number')::int) FROM stet_outbox GROUP BY key";
    const rows = await this.postgres.query<{ key: string; min: number }>(sql);
    return new Map(rows.map(({ key, min }) => [key, min]));
  }
}

/** An application fills an outbox while nodes are killed or frozen, and its database crashes. */
import { setTimeout as sleep } from "node:timers/promises";
import { createOutboxTableSql } from "#connectors/postgres-outbox/table-definition";
import { Postgres } from "#fixtures/postgres";
import { TestCluster } from "../../failover/cluster.ts";
import { findWrongSequences } from "../ingestion/sequences.ts";

export interface OutboxOptions {
  readonly rows: number;
  readonly keys: number;
  /** In turn: the reading node is killed, the database crashes, the reading node freezes. */
  readonly faults: number;
  readonly onProgress: (line: string) => void;
}

const PARTITIONS = 6;
const POLL_MS = 20;
/** Transactions that are open at once, and commit in the opposite order of their ids. */
const WRITERS = 2;

/** What is not as it should be, in words; rejects only if the run itself could not go on. */
export async function runOutbox(options: OutboxOptions): Promise<readonly string[]> {
  const postgres = await Postgres.start();
  try {
    await using cluster = await TestCluster.ofThree({ partitionCount: PARTITIONS });
    await cluster.deploy();
    return await new Campaign(cluster, postgres, options).run();
  } finally {
    await postgres.dispose();
  }
}

class Campaign {
  readonly #cluster: TestCluster;
  readonly #postgres: Postgres;
  readonly #options: OutboxOptions;

  constructor(cluster: TestCluster, postgres: Postgres, options: OutboxOptions) {
    this.#cluster = cluster;
    this.#postgres = postgres;
    this.#options = options;
  }

  async run(): Promise<readonly string[]> {
    const { rows, keys, faults, onProgress } = this.#options;
    const postgres = this.#postgres;
    await postgres.query(createOutboxTableSql("outbox") ?? "");
    await this.#admin("/subscriptions", { source: postgres.url("outbox") });
    for (let round = 0; round <= faults; round++) {
      const reader = await this.#reader();
      const end = (number: number) => Math.floor((rows * number) / (faults + 1));
      await this.#write(end(round), end(round + 1));
      if (round < faults) onProgress(await this.#strike(round, reader));
    }
    await this.#until("NOT EXISTS (SELECT FROM outbox)");
    onProgress("the outbox is empty");
    const ingress = this.#cluster.nodes[0]?.addresses.ingress ?? "";
    const wrong = await findWrongSequences(ingress, { keys, records: rows });
    onProgress("all calls have ended");
    return wrong;
  }

  /** Each transaction has its own keys; one more has all rows again, and is rolled back. */
  async #write(from: number, to: number): Promise<void> {
    const sql = `INSERT INTO outbox (target, key, payload)
      SELECT 'Sequence/take', 'k' || n % $3, to_json(n) FROM generate_series($1::int, $2) AS n
      WHERE n % $3 % ${WRITERS} = $4 % ${WRITERS}`;
    const clients = [];
    for (let writer = 0; writer <= WRITERS; writer++) {
      const client = await this.#postgres.connect();
      clients.unshift(client);
      await client.query("BEGIN");
      await client.query(sql, [from, to - 1, this.#options.keys, writer]);
    }
    for (const [index, client] of clients.entries()) {
      await client.query(index === 0 ? "ROLLBACK" : "COMMIT");
      client.release();
    }
  }

  /** Strikes while rows are claimed, unless the reader is too quick for that. */
  async #strike(round: number, reader: number): Promise<string> {
    const cluster = this.#cluster;
    await this.#until(`EXISTS (SELECT FROM outbox WHERE error IS NULL AND stet_offset IS NOT NULL)
      OR NOT EXISTS (SELECT FROM outbox)`);
    if (round % 3 === 1) {
      await this.#postgres.crash();
      await this.#postgres.run();
      return "the database has crashed";
    }
    const isKilled = round % 3 === 0;
    if (isKilled) {
      await cluster.kill(reader);
    } else {
      cluster.freeze(reader, "SIGSTOP");
    }
    // Another node takes over; a frozen one then wakes up with rows that are long gone.
    await this.#until("NOT EXISTS (SELECT FROM outbox)");
    if (isKilled) cluster.startNode(reader);
    else cluster.freeze(reader, "SIGCONT");
    await cluster.waitUntilSettled();
    return `node ${reader + 1} was ${isKilled ? "killed" : "frozen"} while it read`;
  }

  /** Index of the node that reads the outbox, as its metrics tell. */
  async #reader(): Promise<number> {
    for (;;) {
      for (const { index, addresses } of this.#cluster.nodes) {
        const metrics = await (await fetch(`http://${addresses.node}/metrics`)).text();
        if (metrics.includes("\nstet_subscription_lag{")) return index;
      }
      await sleep(10 * POLL_MS);
    }
  }

  async #until(condition: string): Promise<void> {
    const isMet = async () => (await this.#postgres.query(`SELECT WHERE ${condition}`)).length > 0;
    while (!(await isMet())) await sleep(POLL_MS);
  }

  async #admin(path: string, body: unknown): Promise<void> {
    const response = await fetch(`http://${this.#cluster.nodes[0]?.addresses.admin}${path}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
    if (!response.ok) throw new Error(await response.text());
  }
}

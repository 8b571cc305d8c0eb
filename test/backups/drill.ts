/** Three nodes move money, are killed and make backups, while other nodes restore each of them. */
import { setTimeout as sleep } from "node:timers/promises";
import { NodeProcess } from "#fixtures/node-process";
import type { BackupList } from "../../src/backups/index.ts";
import { RetryingClient } from "../crash/retrying-client.ts";
import { TestCluster } from "../failover/cluster.ts";
import { createNetwork } from "../failover/network.ts";
import { serveBank, type Transfer } from "./bank.ts";

export interface DrillOptions {
  readonly durationMs: number;
  readonly backupIntervalMs: number;
  /** Settings that say where backups are, without the prefix of their section. */
  readonly store: Readonly<Record<string, string>>;
  /** A whole number below the bound. */
  random(bound: number): number;
  onProgress(line: string): void;
}

const NODES = 3;
const CLIENTS = 6;
const ACCOUNTS = 50;
const AMOUNT_MAX = 300;
const END_MS_MAX = 180_000;

/** Times at which one client has asked for its transfers, and has had their results. */
interface ClientLog {
  readonly askedMs: number[];
  readonly doneMs: number[];
}

/** What is not as it should be, in words; rejects only if the run itself could not go on. */
export async function runDrill(options: DrillOptions): Promise<readonly string[]> {
  const network = await createNetwork(NODES);
  const bank = await serveBank();
  const environment = {
    ...Object.fromEntries(Object.entries(options.store).map(([key, to]) => [`BACKUP__${key}`, to])),
    BACKUP__INTERVAL: `${options.backupIntervalMs}ms`,
    BACKUP__CONTINUOUS: "true",
    BACKUP__KEEP_LAST: "1000",
  };
  const shape = { nodeCount: NODES, partitionCount: 6, environment };
  const cluster = await TestCluster.start({ target: "stet", network, ...shape });
  try {
    await cluster.register(bank.uri);
    return await new Drill(cluster, environment, options).run();
  } finally {
    await cluster.dispose();
    bank.close();
    network.close();
  }
}

class Drill {
  readonly #cluster: TestCluster;
  readonly #settings: Readonly<Record<string, string>>;
  readonly #options: DrillOptions;
  readonly #logs = Array.from({ length: CLIENTS }, (): ClientLog => ({ askedMs: [], doneMs: [] }));
  readonly #violations: string[] = [];
  readonly #endMs: number;

  constructor(cluster: TestCluster, settings: Record<string, string>, options: DrillOptions) {
    this.#cluster = cluster;
    this.#settings = settings;
    this.#options = options;
    this.#endMs = Date.now() + options.durationMs;
  }

  async run(): Promise<readonly string[]> {
    const clients = this.#logs.map((log, index) => this.#transfer(log, index));
    const [restored] = await Promise.all([this.#restoreAll(), this.#kill(), ...clients]);
    await this.#cluster.waitUntilSettled();
    await this.#check(
      "production",
      `http://${this.#cluster.nodes[0]?.addresses.admin}`,
      Date.now(),
    );
    // The copies have had the settings of production, and have made backups of their own.
    const list = await this.#list();
    const gone = restored.filter((name) => !list.backups.some((backup) => backup.name === name));
    if (gone.length > 0) this.#violations.push(`Production has lost the backups ${gone}`);
    for (const name of [restored[0], restored.at(-1)]) await this.#restoreBackup(list, name ?? "");
    const transfers = this.#logs.reduce((sum, { doneMs }) => sum + doneMs.length, 0);
    const windows = `${list.windows.length} window(s) of the archive`;
    this.#options.onProgress(`${transfers} transfers, ${restored.length} backups, ${windows}`);
    return this.#violations;
  }

  async #transfer({ askedMs, doneMs }: ClientLog, index: number): Promise<void> {
    const { random } = this.#options;
    const address = this.#cluster.nodes[index % NODES]?.addresses.ingress ?? "";
    const client = new RetryingClient(Number(address.split(":")[1]));
    while (Date.now() < this.#endMs) {
      const [from, to] = [`a${random(ACCOUNTS)}`, `a${random(ACCOUNTS)}`];
      const body: Transfer = { from, to, amount: 1 + random(AMOUNT_MAX), client: `${index}` };
      const idempotencyKey = `${index}-${askedMs.push(Date.now())}`;
      const { status, text } = await client.ask({ path: "/Bank/transfer", body, idempotencyKey });
      if (status !== 200) this.#violations.push(`A transfer was answered with ${status} ${text}`);
      doneMs.push(Date.now());
    }
    client.close();
  }

  async #kill(): Promise<void> {
    const { random, backupIntervalMs, onProgress } = this.#options;
    for (;;) {
      const pauseMs = backupIntervalMs / 2 + random(backupIntervalMs);
      if (Date.now() + pauseMs > this.#endMs) return;
      await sleep(pauseMs);
      const victim = random(NODES);
      this.#cluster.signal(victim, "SIGKILL");
      await this.#cluster.exited(victim);
      onProgress(`killed node ${victim + 1}`);
      this.#cluster.startNode(victim);
      await this.#cluster.waitUntilSettled();
    }
  }

  /** Restores each backup, and a moment of the archive for each; resolves with their names. */
  async #restoreAll(): Promise<readonly string[]> {
    const names: string[] = [];
    for (; ; await sleep(1_000)) {
      const list = await this.#list();
      const next = list.backups.find(({ name }) => !names.includes(name));
      if (next === undefined && Date.now() > this.#endMs) return names;
      if (next === undefined) continue;
      names.push(next.name);
      await this.#restoreBackup(list, next.name);
      const window = list.windows.at(-1);
      if (window === undefined) continue;
      const [fromMs, untilMs] = [Date.parse(window.from), Date.parse(window.until)];
      const at = new Date(fromMs + this.#options.random(untilMs - fromMs)).toISOString();
      await this.#restore(list, { WORKER__SNAPSHOTS__RESTORE_AT: at });
    }
  }

  #restoreBackup(list: BackupList, name: string): Promise<void> {
    return this.#restore(list, { WORKER__SNAPSHOTS__RESTORE_BACKUP: name });
  }

  async #restore({ location }: BackupList, wish: Record<string, string>): Promise<void> {
    const restore = { RESTORE: "paused", RESTORE_FROM: location };
    const settings = { ...this.#settings, ...wish, LOG_FORMAT: "json" };
    for (const [key, value] of Object.entries(restore)) {
      Object.assign(settings, { [`WORKER__SNAPSHOTS__${key}`]: value });
    }
    const copy = await NodeProcess.start({ name: "copy", settings });
    try {
      const { time } = JSON.parse(await copy.whenSaid("Restoring a backup")).fields;
      await ask(copy.admin, "/stet/cluster/cluster.release", {});
      await this.#check(`${Object.values(wish)} as of ${time}`, copy.admin, Date.parse(time));
    } finally {
      await copy.dispose();
    }
  }

  /** Everything ends, the accounts add up, and each client has what it had at that moment. */
  async #check(what: string, admin: string, timeMs: number): Promise<void> {
    const query = async (text: string) =>
      (await ask<{ rows: Record<string, string>[] }>(admin, "/query", { query: text })).rows;
    const read = async () => {
      const open = await query("select id from sys_invocation where status != 'completed'");
      const rows = await query("select service_name, service_key, value_utf8 from state");
      const values = (service: string) => rows.filter((row) => row["service_name"] === service);
      const sum = values("Account").reduce((all, row) => all + Number(row["value_utf8"]), 0);
      return { open: open.length, sum, counts: values("Client") };
    };
    let found = await read();
    for (const endMs = Date.now() + END_MS_MAX; Date.now() < endMs; found = await read()) {
      if (found.open === 0 && found.sum === 0) break;
      await sleep(500);
    }
    const wrong = found.open > 0 ? [`${found.open} invocations never end`] : [];
    if (found.sum !== 0) wrong.push(`the accounts are off by ${found.sum}`);
    for (const [index, { askedMs, doneMs }] of this.#logs.entries()) {
      const row = found.counts.find((each) => each["service_key"] === `${index}`);
      const count = Number(row?.["value_utf8"] ?? 0);
      const least = doneMs.filter((each) => each < timeMs).length;
      // A cut takes a moment, and longer while a partition has no leader.
      const most = askedMs.filter((each) => each < timeMs + 10_000).length;
      if (count < least || count > most) wrong.push(`client ${index} has ${count}, not ${least}`);
    }
    this.#options.onProgress(`${what}: ${wrong.join(", ") || "balances"}`);
    this.#violations.push(...wrong.map((text) => `${what}: ${text}`));
  }

  async #list(): Promise<BackupList> {
    for (let tries = 0; ; tries++) {
      const admin = `http://${this.#cluster.nodes[tries % NODES]?.addresses.admin}`;
      try {
        return await ask<BackupList>(admin, "/stet/cluster/backups.list", {});
      } catch (error) {
        if (tries > 60) throw error;
        await sleep(500);
      }
    }
  }
}

async function ask<Answer>(admin: string, path: string, body: object): Promise<Answer> {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const answer = await fetch(admin + path, { method: "POST", headers, body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
  return (await answer.json()) as Answer;
}

import { deepStrictEqual } from "node:assert";
import type { ListedObject } from "#core/api-types/object-lists";
import { ServerError } from "#core/errors/index";
import { assertCatalogue } from "#fixtures/catalogue-invariants";
import type { ListedScopes } from "#runtime/objects/object-lists";
import type { BackedUpBank, BankOptions } from "../nodes/backed-up-bank.ts";
import type { FaultKind } from "../nodes/node-faults.ts";
import type { NodeSimulationOptions } from "../nodes/node-simulation.ts";
import { SimRandom } from "../sim-random.ts";
import {
  askList,
  callWrite,
  type ObjectName,
  readStates,
  SERVICES,
  servicesWith,
  startNotes,
} from "./note-cluster.ts";
import { type Listing, ObjectLedger } from "./object-ledger.ts";

const NEVER = Number.POSITIVE_INFINITY;
const REST_MS = 180_000;
const HOUR_MS = 3_600_000;
const SCOPES = [undefined, "acme", "bolt"];
const RANGES: readonly ListedScopes[] = ["all-scopes", ...SCOPES.map((scope) => ({ scope }))];
const STATUSES = ["open", "closed"];
/** Lists ask only for the fields that they have in common. The last is no index. */
const INDEXES = ["status, token=doc.token", "token=doc.token, kept, status", ""] as const;
const DURATIONS_MS = [1_000, 1_000, 2_500, HOUR_MS, NEVER];
const USUAL_FAULTS: readonly FaultKind[] = ["crash", "freeze", "transfer", "partition", "one-way"];
/** What a list may be told while nodes fail and the index changes. */
const PASSING_CODES = /^(PARTITION_|INDEX_MISSING|SERVICE_NOT_FOUND|SHUTTING_DOWN)/;

/**
 * Clients write objects and list them, on whole nodes with faults, while an operator changes their
 * expiry and their index. Then the cluster is restored, and all of that goes on.
 */
export class ObjectSimulation {
  readonly #seed: number;
  readonly #random: SimRandom;
  readonly #ledger = new ObjectLedger();
  readonly #options: Partial<BankOptions>;
  readonly #objects: readonly ObjectName[] = SERVICES.flatMap((service) =>
    SCOPES.flatMap((scope) => ["a", "b"].map((key) => ({ scope, service, key }))),
  );
  #bank!: BackedUpBank;
  #isDisturbed = false;

  constructor(seed: number, { onLine, threads = 1 }: NodeSimulationOptions = {}) {
    [this.#seed, this.#random] = [seed, new SimRandom(seed)];
    const services = servicesWith((name) => ({
      "stet.index": INDEXES[0],
      "stet.expires-after": "1s",
      ...(name === "Draft" && { "stet.on-expiry": "expiring" }),
      // Handlers of expiry then wait for a slot, and give way to the writers of their objects.
      ...(name === "Draft" && seed % 2 === 1 && { "stet.concurrency": "1" }),
    }));
    const partitionCount = this.#random.pick([1, 2, 3]);
    const settings = { threads, partitionCount, concurrentAttemptsMax: 1_000 };
    const { handlers } = this.#ledger;
    this.#options = { seed, machines: 3, settings, services, handlers, onLine };
    for (const service of SERVICES) this.#ledger.change(service, 1_000, 0);
  }

  /** Runs to the end; throws on the first violation. */
  async run() {
    const first = await startNotes(this.#options);
    this.#bank = first;
    try {
      await this.#play();
      await this.#compare();
      await first.backUp();
      const restorePartitions = this.#random.between(1, 4);
      this.#bank = await first.restored(
        { restoreBackup: "latest", restorePartitions },
        this.#options,
      );
      await this.#play();
      await this.#compare();
      await this.#expireAll();
    } catch (error) {
      const place = `seed ${this.#seed} at ${this.#bank.world.nowMs.toFixed(1)} ms`;
      throw new Error(`${place}: ${(error as Error).stack}`, { cause: error });
    }
    const events = first.world.eventCount + this.#bank.world.eventCount;
    const partitions = [first, this.#bank].map(({ cluster }) => cluster.partitionIds.length);
    return { seed: this.#seed, events, partitions, ...this.#ledger.counts };
  }

  async #play(): Promise<void> {
    const [random, { cluster, world, ledger }] = [this.#random, this.#bank];
    const { faults } = cluster;
    await world.settle(cluster.offer("Note"));
    this.#isDisturbed = true;
    let isDone = false;
    // Some objects are left as the restore has found them.
    const written = this.#objects.filter(() => !random.oneIn(5));
    const clients = [...written.map((name) => this.#write(name)), this.#operate()];
    Promise.all([...clients, this.#watch(), this.#watch()]).then(
      () => (isDone = true),
      (error: Error) => ledger.violate(`${error.stack}`),
    );
    const drawn = faults.kinds.filter((kind) => kind !== "clock" && random.oneIn(2));
    faults.kinds = [...drawn, ...USUAL_FAULTS];
    for (const endMs = world.nowMs + random.between(6_000, 12_000); world.nowMs < endMs;) {
      await world.runFor(random.between(1, 2_000));
      if (random.oneIn(3)) cluster.startAll();
      faults.act();
    }
    cluster.log("faults stop");
    faults.heal();
    cluster.startAll();
    await world.runFor(3_000);
    this.#isDisturbed = false;
    await cluster.until(
      () => isDone,
      REST_MS,
      () => "a client does not end",
    );
  }

  async #write(name: ObjectName): Promise<void> {
    const [random, bank] = [this.#random, this.#bank];
    while (this.#isDisturbed) {
      const version = this.#ledger.begin(name, {
        status: random.pick(STATUSES),
        holdMs: random.pick([0, 0, 0, 3_000]),
        answer: random.pick(["agree", "keep", "fail"]),
      });
      await callWrite(bank, name, `write-${version.token}`, version.token);
      version.shownFromMs = Math.min(version.shownFromMs, bank.world.wallMs);
      await this.#pause(0.01);
      await this.#list(name.service, { scope: name.scope }, undefined);
      await this.#pause(random.nextBelow(random.pick([1_500, 6_000])));
    }
  }

  async #watch(): Promise<void> {
    const random = this.#random;
    while (this.#isDisturbed) {
      await this.#pause(random.between(1, 300));
      const status = random.oneIn(3) ? undefined : random.pick(STATUSES);
      await this.#list(random.pick(SERVICES), random.pick(RANGES), status);
    }
  }

  /** Reads and checks all pages, each from any node. Undefined if one of them is not answered. */
  async #list(service: string, range: ListedScopes, status: string | undefined) {
    const [random, { world, cluster }] = [this.#random, this.#bank];
    const [startMs, objects] = [world.wallMs, [] as ListedObject[]];
    const sort = random.pick(["key", "token", "-token", "status"]);
    const query = { where: status && { status }, sort, limit: random.pick([2, 50]) };
    let cursor: string | null = null;
    do {
      const asking = askList(random.pick(cluster.servers), service, range, { ...query, cursor });
      const page = await asking.catch((error: unknown) => {
        if (error instanceof ServerError && PASSING_CODES.test(error.code)) return undefined;
        throw error;
      });
      if (page?.complete !== true) return undefined;
      objects.push(...page.objects);
      cursor = page.cursor;
    } while (cursor !== null);
    const listing: Listing = { service, range, status, startMs, endMs: world.wallMs, objects };
    this.#ledger.check(listing);
    return objects;
  }

  async #operate(): Promise<void> {
    const random = this.#random;
    while (this.#isDisturbed) {
      await this.#set(random.pick(SERVICES), random.pick(DURATIONS_MS), random.pick(INDEXES));
      await this.#pause(random.nextBelow(2_500));
    }
  }

  /** Waits for each answer, so that no request overtakes a later one. */
  async #set(service: string, afterMs: number, index: string): Promise<void> {
    const { world, cluster } = this.#bank;
    const done = this.#ledger.change(service, afterMs, world.wallMs);
    const json = { expires_after: afterMs === NEVER ? "never" : `${afterMs}ms`, index };
    const request = { port: "admin", method: "PATCH", path: `/services/${service}`, json } as const;
    cluster.log(`${service} gets ${JSON.stringify(json)}`);
    for (; ; await this.#pause(200)) {
      const server = this.#random.pick(cluster.servers);
      const { status = 503 } = (server.isOpen ? await server.ask(request) : undefined) ?? {};
      if (status === 200) return done(world.wallMs);
      if (status < 500) throw new Error(`The settings are refused with ${status}`);
    }
  }

  async #setAll(afterMs: number): Promise<void> {
    const setting = SERVICES.map((service) => this.#set(service, afterMs, INDEXES[0]));
    await this.#bank.world.settle(Promise.all(setting), REST_MS);
  }

  /** While nothing changes, lists equal the state, and each replica's catalogue agrees with it. */
  async #compare(): Promise<void> {
    const { world, cluster } = this.#bank;
    await this.#setAll(HOUR_MS);
    await this.#bank.finish();
    await cluster.converge();
    for (const service of SERVICES) {
      let listed: readonly ListedObject[] | undefined;
      for (let tries = 0; listed === undefined && tries < 100; tries++) {
        await world.runFor(100);
        listed = await world.settle(this.#list(service, "all-scopes", undefined), REST_MS);
      }
      const stored = (await readStates(this.#bank, service)).map(({ values, ...name }) => {
        return { ...name, values: { status: values["status"], ...Object(values["doc"]) } };
      });
      deepStrictEqual(listed && new Set(listed), new Set(stored));
    }
    for (const { host, run } of cluster.servers) {
      if (host === undefined || run?.store === undefined) continue;
      await world.settle(host.flush());
      const snapshot = run.store.snapshot();
      for (const id of host.partitionIds) await world.settle(assertCatalogue(snapshot, id));
      await world.settle(snapshot.release());
    }
  }

  async #expireAll(): Promise<void> {
    const { world, cluster } = this.#bank;
    await this.#setAll(1_000);
    for (const service of SERVICES) {
      for (const endMs = world.nowMs + REST_MS; ; await world.runFor(1_000)) {
        const left = await readStates(this.#bank, service);
        if (left.length === 0) break;
        if (world.nowMs > endMs) throw new Error(`These never expire: ${JSON.stringify(left)}`);
      }
    }
    await cluster.converge();
    cluster.check();
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#bank.world.after(delayMs, resolve);
    });
  }
}

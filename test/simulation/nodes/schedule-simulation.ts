import type { InvocationId } from "#core/model/index";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import type { NodeSimulationOptions } from "./node-simulation.ts";
import { type Handler, SimAttempt } from "./sim-attempt.ts";
import { SimCaller } from "./sim-caller.ts";
import { SimCluster } from "./sim-cluster.ts";
import { SimDeployment } from "./sim-deployment.ts";
import { SimLedger } from "./sim-ledger.ts";

/** How many schedules a run has, and for how long. */
export interface ScheduleLoad {
  /** Schedules that are due each minute, for so many minutes in which time just passes. */
  readonly minutely: number;
  readonly minutes: number;
  /** Schedules that are due once a day, for so many days, most of which machines sleep through. */
  readonly daily: number;
  readonly days: number;
  /** Days that pass before the first of them; none if left out. */
  readonly daysBefore?: number;
}

/** What a run amounted to. */
export interface ScheduleReport extends ScheduleLoad {
  readonly seed: number;
  readonly events: number;
  /** Due times that led to a call. */
  readonly firings: number;
  readonly leaderships: number;
  readonly faults: string;
}

/** Loads of one run: what finds most defects within seconds, and what users may bring. */
export const SMALL_LOAD: ScheduleLoad = { minutely: 20, minutes: 5, daily: 5, days: 40 };
export const WHOLE_LOAD: ScheduleLoad = { minutely: 1_000, minutes: 60, daily: 20, days: 365 };

/** A part of a load, as a run of its own; the first one is 1. */
export function partOf(load: ScheduleLoad, part: number, count: number): ScheduleLoad {
  const shareOf = (whole: number, parts: number) => Math.floor((whole * parts) / count);
  const between = (whole: number) => shareOf(whole, part) - shareOf(whole, part - 1);
  const daysBefore = shareOf(load.days, part - 1);
  return { ...load, minutes: between(load.minutes), days: between(load.days), daysBefore };
}

/** Who hears of a run. */
export interface ScheduleSimulationOptions extends NodeSimulationOptions {
  /** Told now and then how far it is. */
  readonly onProgress?: ((text: string) => void) | undefined;
}

/** More calls at once need as many slots, or they would pile up. */
const FEW = 100;
/** Calls that all fail and are tried again keep a machine busy, and show nothing new. */
const DEPLOYMENT_DOWN_MS_MAX = 20_000;
const DISK_FULL_MS_MAX = 120_000;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const START_MS = 60_000;
const REST_MS = 600_000;
const MACHINES = 3;
/** Before a full hour, machines wake up. */
const AHEAD_MS = 20_000;
const LEAP_HOURS_MAX = 30;
const AWAKE_MS_MAX = 60_000;
const ZONES = ["UTC", "Europe/Berlin", "America/New_York", "Asia/Kolkata", "Australia/Lord_Howe"];
/** No clock is changed at noon. */
const DAILY_HOUR = "12";
/** Calls are forgotten soon, so that a run costs what happens in it, and not what has happened. */
const KEPT_MS = 60_000;
const MANIFEST = {
  protocolMode: "BIDI_STREAM",
  minProtocolVersion: 5,
  maxProtocolVersion: 7,
  services: [
    {
      name: "Jobs",
      ty: "SERVICE",
      handlers: [{ name: "run" }],
      idempotencyRetention: KEPT_MS,
      journalRetention: 0,
    },
  ],
};

interface Due {
  readonly invocationId: InvocationId;
  readonly dueMs: number;
}

/**
 * Schedules on whole nodes under virtual time, with faults: each due time leads to one call, none
 * comes early, none is lost. What is due is told by the clock on the wall, not by the product.
 */
export class ScheduleSimulation {
  readonly #seed: number;
  readonly #load: ScheduleLoad;
  readonly #world: SimWorld;
  readonly #random: SimRandom;
  readonly #ledger: SimLedger;
  readonly #deployment: SimDeployment;
  readonly #cluster: SimCluster;
  readonly #caller: SimCaller;
  readonly #onProgress: ((text: string) => void) | undefined;
  /** By schedule, then due time. */
  readonly #firings = new Map<string, Map<string, Due>>();

  constructor(seed: number, load: ScheduleLoad, options: ScheduleSimulationOptions = {}) {
    const { onLine } = options;
    this.#seed = seed;
    this.#load = load;
    this.#onProgress = options.onProgress;
    const world = new SimWorld(seed);
    this.#world = world;
    this.#random = world.random.fork();
    this.#ledger = new SimLedger(world);
    if (onLine !== undefined) this.#ledger.onLine = (line) => this.#cluster.log(line);
    const handlers = new Map<string, Handler>([
      ["Jobs/run", (attempt, input) => this.#runJob(attempt, input)],
    ]);
    const deployment = new SimDeployment(world, MANIFEST, (self) => (connection) => {
      return new SimAttempt(self, connection, { ledger: this.#ledger, handlers });
    });
    this.#deployment = deployment;
    const shared = { world, ledger: this.#ledger };
    const settings = load.minutely > FEW ? { concurrentAttemptsMax: load.minutely } : {};
    const parts = { ...shared, random: this.#random, deployment, settings, onLine };
    this.#cluster = new SimCluster(parts);
    const servers = () => this.#cluster.servers;
    this.#caller = new SimCaller({ ...shared, servers }, world.random.fork());
  }

  /** Runs to the end; throws on the first violation. */
  async run(): Promise<ScheduleReport> {
    try {
      await this.#begin();
      await this.#countMinutes();
      await this.#countDays();
    } catch (error) {
      const place = `seed ${this.#seed} at ${new Date(this.#world.wallMs).toISOString()}`;
      throw new Error(`${place}: ${(error as Error).stack}`, { cause: error });
    }
    const counts = [...this.#cluster.faults.counts].map(([kind, count]) => `${kind} ${count}`);
    return {
      ...this.#load,
      seed: this.#seed,
      events: this.#world.eventCount,
      firings: this.#firingCount,
      leaderships: this.#cluster.leadershipCount,
      faults: counts.join(", "),
    };
  }

  /**
   * Has no machine run while some schedules are due each hour, one for each rule: what it makes up
   * for, and how its calls may overlap.
   *
   * @returns the hours of which each was called for, counted from the first
   */
  async sleepThrough(
    hours: number,
    rules: readonly string[],
  ): Promise<Readonly<Record<string, readonly number[]>>> {
    await this.#begin();
    const firstMs = Math.ceil(this.#world.wallMs / HOUR_MS + 1) * HOUR_MS;
    const lastMs = firstMs + (hours + 1) * HOUR_MS;
    const when = (index: number) => {
      const [catch_up, overlap = "allow"] = rules[index]?.split(" ") ?? [];
      return { cron: "0 * * * *", catch_up, overlap };
    };
    await this.#create(rules, when, { firstMs, lastMs });
    const wakeAt = async (timeMs: number): Promise<void> => {
      this.#world.leap(timeMs - this.#world.wallMs);
      this.#cluster.startAll();
      await this.#world.runFor(2 * MINUTE_MS);
    };
    await wakeAt(firstMs - AHEAD_MS);
    for (const server of this.#cluster.servers) server.crash();
    await wakeAt(firstMs + (hours + 0.5) * HOUR_MS);
    await wakeAt(lastMs - AHEAD_MS);
    const hoursOf = (rule: string) =>
      this.#dueTimesOf(rule).map((dueMs) => (dueMs - firstMs) / HOUR_MS);
    return Object.fromEntries(rules.map((rule) => [rule, hoursOf(rule)]));
  }

  get #firingCount(): number {
    return [...this.#firings.values()].reduce((sum, { size }) => sum + size, 0);
  }

  /** Lets time pass with faults until the last due time, in steps that take some time each. */
  async #passUntil(lastMs: number, unit: "minute" | "day", step: () => Promise<void>) {
    const unitMs = unit === "minute" ? MINUTE_MS : DAY_MS;
    const [startMs, every] = [this.#world.wallMs, unit === "minute" ? 5 : 30];
    for (let told = 0; this.#world.wallMs < lastMs;) {
      await step();
      this.#cluster.faults.act();
      if (unit === "minute") this.#makeSpace();
      if (this.#deployment.faults.isDown) {
        this.#world.after(this.#random.between(1, DEPLOYMENT_DOWN_MS_MAX), () => {
          this.#deployment.faults.isDown = false;
        });
      }
      const passed = Math.floor((this.#world.wallMs - startMs) / unitMs);
      if (passed < told + every) continue;
      told = passed;
      const count = this.#cluster.leadershipCount;
      this.#onProgress?.(`${unit} ${passed}: ${this.#firingCount} calls, ${count} leaderships`);
    }
  }

  /** Two full disks would stop everything until the end, and no schedule would be on time. */
  #makeSpace(): void {
    for (const { log, snapshots } of this.#cluster.servers) {
      for (const { faults } of [log, snapshots]) {
        if (!faults.isFull) continue;
        this.#world.after(this.#random.between(1, DISK_FULL_MS_MAX), () => {
          faults.isFull = false;
        });
      }
    }
  }

  async #begin(): Promise<void> {
    this.#world.afterEvent = () => this.#cluster.check();
    await this.#cluster.start(MACHINES);
    await this.#world.settle(this.#caller.register("handlers"), START_MS);
    await this.#world.settle(this.#cluster.offer("Jobs"), START_MS);
  }

  async #runJob(attempt: SimAttempt, input: unknown): Promise<void> {
    const { name, due } = input as { readonly name: string; readonly due: string };
    const { invocationId } = attempt;
    const dueMs = Date.parse(due);
    this.#ledger.checkDue(`${name} for ${due}`, dueMs);
    const firings = this.#firings.get(name) ?? new Map<string, Due>();
    this.#firings.set(name, firings);
    const known = firings.get(due);
    if (known === undefined) firings.set(due, { invocationId, dueMs });
    else if (known.invocationId !== invocationId) {
      this.#ledger.violate(`${name} for ${due} is ${known.invocationId} and ${invocationId}`);
    }
    // Another result of the step would show that it was all done again. Most do without.
    if (!name.endsWith("0")) return;
    await attempt.run("effect", () => attempt.deployment.random.nextBelow(1e9));
  }

  async #countMinutes(): Promise<void> {
    const { minutely, minutes } = this.#load;
    const firstMs = Math.ceil(this.#world.wallMs / MINUTE_MS + 2) * MINUTE_MS;
    const lastMs = firstMs + (minutes - 1) * MINUTE_MS;
    const names = namesOf("minutely", minutely);
    await this.#create(names, () => ({ cron: "* * * * *" }), { firstMs, lastMs });
    await this.#passUntil(lastMs, "minute", () =>
      this.#world.runFor(this.#random.between(1, MINUTE_MS)),
    );
    await this.#finish();
    const expected = Array.from({ length: minutes }, (_, i) => firstMs + i * MINUTE_MS);
    for (const name of names) this.#compare(name, this.#dueTimesOf(name), expected);
  }

  async #countDays(): Promise<void> {
    const { daily, days, daysBefore = 0 } = this.#load;
    this.#world.leap(daysBefore * DAY_MS);
    const firstMs = Math.ceil(this.#world.wallMs / DAY_MS + 1) * DAY_MS;
    const lastMs = firstMs + days * DAY_MS - 1;
    const names = namesOf("daily", daily);
    const zoneOf = (index: number) => ZONES[index % ZONES.length] as string;
    const when = (index: number) => ({ cron: `0 ${DAILY_HOUR} * * *`, zone: zoneOf(index) });
    await this.#create(names, when, { firstMs, lastMs });
    await this.#passUntil(lastMs, "day", () => {
      const hours = this.#random.between(1, LEAP_HOURS_MAX);
      const wakeMs = (Math.floor(this.#world.wallMs / HOUR_MS) + hours) * HOUR_MS - AHEAD_MS;
      this.#world.leap(Math.max(0, wakeMs - this.#world.wallMs));
      return this.#world.runFor(this.#random.between(1, AWAKE_MS_MAX));
    });
    await this.#finish();
    for (const [index, name] of names.entries()) {
      const zone = zoneOf(index);
      const seen = this.#dueTimesOf(name).map((dueMs) => localTime(dueMs, zone));
      const expected = Array.from({ length: days }, (_, day) => {
        return noonOf(firstMs + day * DAY_MS, zone);
      });
      this.#compare(name, seen, expected);
    }
  }

  /** Puts schedules of one kind, which call for the due times of a stretch of time. */
  async #create(
    names: readonly string[],
    when: (index: number) => object,
    { firstMs, lastMs }: { readonly firstMs: number; readonly lastMs: number },
  ): Promise<void> {
    const range = { start: new Date(firstMs).toISOString(), end: new Date(lastMs).toISOString() };
    const schedules = names.map((name, index) => ({
      name,
      call: "Jobs/run",
      json: { name },
      due_member: "due",
      overlap: "allow",
      catch_up: "all",
      // Faults may keep the cluster down for many a day.
      catch_up_window: "400d",
      ...when(index),
      ...range,
    }));
    if (names.length === 0) return;
    // A node that was told to stop while there were faults may have ended only now.
    this.#world.after(START_MS, () => this.#cluster.startAll());
    await this.#world.settle(this.#caller.putSchedules(`${names[0]}`, schedules), REST_MS);
  }

  /** Faults stop; what is due has to happen. */
  async #finish(): Promise<void> {
    this.#cluster.log("faults stop");
    this.#cluster.faults.heal();
    this.#cluster.startAll();
    await this.#cluster.recover();
    const areOver = async (): Promise<boolean> =>
      (await this.#caller.scheduleStates()).every((state) => state === "finished");
    const endMs = this.#world.nowMs + REST_MS;
    while (!(await this.#world.settle(areOver(), REST_MS))) {
      if (this.#world.nowMs > endMs) throw new Error("Schedules do not come to an end");
      this.#cluster.startAll();
      await this.#world.runFor(1_000);
    }
    await this.#cluster.converge();
  }

  #dueTimesOf(name: string): readonly number[] {
    const firings = [...(this.#firings.get(name)?.values() ?? [])];
    return firings.map(({ dueMs }) => dueMs).sort((left, right) => left - right);
  }

  #compare<T>(name: string, seen: readonly T[], expected: readonly T[]): void {
    const lost = expected.filter((due) => !seen.includes(due));
    const added = seen.filter((due) => !expected.includes(due));
    if (lost.length > 0) throw new Error(`${name}: ${lost.length} lost, first ${lost[0]}`);
    if (added.length > 0) throw new Error(`${name}: ${added.length} too many, first ${added[0]}`);
  }
}

function namesOf(kind: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, i) => `${kind}-${i}`);
}

/** Date, hour and minute as a clock on the wall there shows them. */
function localTime(timeMs: number, timeZone: string): string {
  return new Date(timeMs).toLocaleString("sv-SE", {
    timeZone,
    timeStyle: "short",
    dateStyle: "short",
  });
}

/** The first noon after a moment. */
function noonOf(timeMs: number, timeZone: string): string {
  const [date = "", time = ""] = localTime(timeMs, timeZone).split(" ");
  const isOver = time > `${DAILY_HOUR}:00`;
  const [day] = isOver ? localTime(timeMs + DAY_MS, timeZone).split(" ") : [date];
  return `${day} ${DAILY_HOUR}:00`;
}

/** Plays one part of the day, and collects what has happened in it. */
import { setTimeout as sleep } from "node:timers/promises";
import type { SeededRandom } from "../crash/seeded-random.ts";
import { countElections } from "../failover/leaders.ts";
import { PATIENCE_MS } from "../harness.ts";
import { Bursts } from "./bursts.ts";
import { Client } from "./client.ts";
import type { DayEvent } from "./events.ts";
import { HealthWatch } from "./health.ts";
import type { HopelessTenant } from "./hopeless.ts";
import { Prober } from "./prober.ts";
import type { Outcome } from "./report.ts";
import { insist, type Site } from "./site.ts";
import type { StopEvent } from "./stops.ts";
import { type Deployment, WITH_JOBS } from "./workers.ts";

/** A fault lasts at least this long. The chart's probes need up to 15 s to notice a dead node. */
const FAULT_MS = 16_000;

export interface PartOptions {
  readonly site: Site;
  readonly random: SeededRandom;
  readonly isShort: boolean;
  readonly hopeless: HopelessTenant | undefined;
  readonly progress: (text: string) => void;
}

/** An event, or the morning or evening. Each has its own users, and is judged by itself. */
export class Part {
  static #count = 0;
  readonly #label = `p${Part.#count++}`;
  readonly #startMs = Date.now();
  readonly #name: string;
  readonly #options: PartOptions;
  readonly #client: Client;
  readonly #bursts: Bursts;
  readonly #health: HealthWatch | undefined;
  readonly #electionsBefore: number;

  static async begin(name: string, options: PartOptions): Promise<Part> {
    const { cluster } = options.site;
    // Stet balances leaders a minute after a node's return, which would hit the next event.
    await insist(() => cluster.spreadLeaders());
    options.progress("begins");
    return new Part(name, options, await insist(() => countElections(cluster)));
  }

  private constructor(name: string, options: PartOptions, electionsBefore: number) {
    const { site, random, isShort } = options;
    this.#name = name;
    this.#options = options;
    this.#electionsBefore = electionsBefore;
    this.#client = new Client(site);
    this.#bursts = new Bursts(this.#client, random.fork(), this.#label, isShort);
    // The oracle has no command that names problems.
    this.#health = site.isStet ? new HealthWatch(site) : undefined;
    site.involved.clear();
  }

  /** Plays a burst, and the silence after it. */
  async playBurst(start: (bursts: Bursts, client: Client) => void): Promise<void> {
    start(this.#bursts, this.#client);
    await this.#silence();
  }

  /** Plays a burst, the event with a second burst, its repair, silence, a third burst, silence. */
  async playEvent(event: DayEvent): Promise<Outcome> {
    const { site, random, isShort, hopeless, progress } = this.#options;
    const health = this.#health;
    const origin = event.probesFirstNode
      ? `http://${site.cluster.nodes[0]?.addresses.ingress}`
      : "";
    const prober = new Prober(this.#client, this.#label, origin);
    const stopPrompts = hopeless?.play(this.#client);
    // A short day cannot wait for a worker's return and then for 40 s more.
    const load = () => this.#bursts.long(!isShort || event.isPlanned === true);
    const loaded = load();
    this.#bursts.mixed();
    await loaded;
    await sleep(random.between(1_000, 3_000));
    const aftermath = await event.strike({
      site,
      random,
      client: this.#client,
      bursts: this.#bursts,
      load,
      note: progress,
      expect: (it) => health?.expect(it),
    });
    const begun = new Set(this.#client.calls);
    progress(aftermath.summary);
    this.#bursts.mixed();
    await Promise.all([sleep(FAULT_MS), health?.whenNamed()]);
    if (aftermath.repair !== undefined) {
      progress("the repair begins");
      await aftermath.repair();
      // A slow repair fails the check of health, and need not end the day.
      await Promise.all([site.whenSettled(health && PATIENCE_MS), health?.whenHealthyAgain()]);
    }
    prober.stop();
    stopPrompts?.();
    await this.#silence();
    await this.playBurst((bursts) => bursts.chats());
    const pauses = {
      uninvolvedMs: prober.longestMs((partition) => !site.involved.has(partition)),
      involvedMs: prober.longestMs((partition) => site.involved.has(partition)),
      p99Ms: prober.p99Ms,
      ...(aftermath.servedWithinMs && { boundMs: aftermath.servedWithinMs }),
    };
    // The letters of a mailing are noted only at its end, and count as early as their mailing.
    const { earlier = [], later = [] } = Object.groupBy(this.#client.calls, (call) =>
      begun.has(call) || begun.has(call.replace(/\.\d+$/, "")) ? "earlier" : "later",
    );
    const findings = await aftermath.finish?.({ earlier, later });
    const outcome = { ...(await this.end()), pauses, ...(findings && { findings }) };
    return event.isPlanned ? { ...outcome, notCarried: this.#findNotCarried() } : outcome;
  }

  /** Plays a stop of all nodes. Health may report anything, but has to be healthy afterwards. */
  async playStop(event: StopEvent): Promise<Outcome> {
    this.#health?.expect({ effects: /./, mayBeSilent: true });
    const findings = await event.play(this.#client, this.#options.progress);
    await this.#silence();
    await this.#health?.whenHealthyAgain();
    return { ...(await this.end()), findings };
  }

  /** A planned event proves nothing for a deployment unless it has moved one of its long steps. */
  #findNotCarried(): string[] {
    const carried = this.#options.site.ledger.carriedSince(this.#startMs);
    const isCarried = ({ hosts }: Deployment): boolean =>
      carried.some(({ worker }) => hosts.some((host) => worker.startsWith(`${host}-`)));
    return WITH_JOBS.filter((each) => !isCarried(each)).map(({ prefix }) => `none of ${prefix}`);
  }

  async #silence(): Promise<void> {
    await this.#client.waitInSilence();
    const { calls, lost, stuck } = this.#client;
    this.#options.progress(
      `${calls.length} calls so far, ${lost.length} lost, ${stuck.length} stuck`,
    );
  }

  async end(): Promise<Outcome> {
    await this.#health?.stop();
    const { cluster, ledger, memoryBytes } = this.#options.site;
    const { calls, resent, lost, stuck } = this.#client;
    return {
      name: this.#name,
      calls: calls.length,
      resent,
      lost,
      stuck,
      starts: ledger.since(this.#startMs).length,
      repeats: ledger.repeatsSince(this.#startMs),
      carried: ledger.carriedSince(this.#startMs).length,
      wrongRetries: ledger.wrongRetriesSince(this.#startMs),
      elections: (await insist(() => countElections(cluster))) - this.#electionsBefore,
      health: this.#health,
      memoryBytes,
    };
  }
}

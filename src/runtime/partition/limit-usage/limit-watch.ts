/** Samples the limits whose coordinator partitions this node leads. */
import type { Clock } from "#base/clock";
import type {
  LimitPathUsage,
  LimitRuleUsage,
  LimitRuleUsageHistory,
} from "#core/api-types/limit-usage";
import type { ReadPace } from "#runtime/partition-store/index";
import { type Inspector, queryInspector } from "../inspection/inspectors.ts";
import type { PartitionHost } from "../partition-host.ts";
import { type LimitUsagePage, readLimitLevelUsage } from "./level-use.ts";
import { coordinatorPartitions } from "./limit-queries.ts";
import { RuleUsageAggregator } from "./rule-use.ts";
import { findLocalCoordinator, PacedSampler } from "./sampler.ts";

export const LIMIT_HISTORY_STEP_MS = 10_000;
const HISTORY_STEPS = 90;
/**
 * Most rules in one sample of a partition, since every request for the history sends all samples.
 */
export const LIMIT_HISTORY_RULES_MAX = 100;
const HISTORY = "limits.history";
/**
 * Pauses between samples, so that sampling takes about 2 % of the time. A pause lasts at most a
 * minute.
 */
const PACE = { restMsMin: LIMIT_HISTORY_STEP_MS / 2, restFactor: 50, restMsMax: 60_000 };
/** A limit that has been backing off for this long is reported to operators. */
const BACK_OFF_MS_MAX = 600_000;
/** Most limit paths that one health condition lists. */
const NAMED_MAX = 5;

interface Sample {
  readonly step: number;
  readonly uses: readonly LimitRuleUsage[];
}

/**
 * Periodically samples the usage of limits, for metrics, conditions and the history in the console.
 */
export class LimitUsageMonitor {
  readonly #host: PartitionHost;
  readonly #clock: Clock;
  /** Samples by partition, oldest first. A new leader starts without any. */
  #samples = new Map<number, readonly Sample[]>();
  readonly #sampler: PacedSampler;
  /** Usage by rule of all levels that this node coordinates, as of the last sample. */
  uses: readonly LimitRuleUsage[] = [];
  /** Some of the limit paths that have been backing off for too long, and who has closed them. */
  stuck: readonly string[] = [];
  /**
   * Some of the limit paths at which calls wait for a spent budget, each with the time when the
   * budget resets.
   */
  spent: readonly string[] = [];

  readonly inspectors: Readonly<Record<string, Inspector>> = {
    [HISTORY]: async ({ partitionId }) => this.#samples.get(partitionId) ?? [],
  };

  constructor(host: PartitionHost, clock: Clock) {
    this.#host = host;
    this.#clock = clock;
    this.#sampler = new PacedSampler(clock, PACE, (nowMs) =>
      host.scans.round("limit-usage", (pace) => this.#sample(nowMs, pace)),
    );
  }

  /** Takes a sample if one is due. */
  sampleIfDue(): Promise<void> {
    return this.#sampler.sampleIfDue();
  }

  async #sample(nowMs: number, pace: ReadPace): Promise<void> {
    const step = Math.floor(nowMs / LIMIT_HISTORY_STEP_MS);
    const samples = new Map<number, readonly Sample[]>();
    const all = new RuleUsageAggregator(0);
    const stuck: string[] = [];
    const spent: string[] = [];
    let unnamed = 0;
    for (const partitionId of coordinatorPartitions(this.#host)) {
      const coordinator = findLocalCoordinator(this.#host, partitionId, pace);
      if (coordinator === undefined) continue;
      const own = new RuleUsageAggregator(0);
      for (let after: string | null = ""; after !== null;) {
        const { rows, next }: LimitUsagePage<LimitPathUsage> = await readLimitLevelUsage(
          coordinator,
          after,
          nowMs,
        );
        for (const uses of [own, all]) uses.add(rows);
        const found = rows.filter((level) => isStuck(level, nowMs));
        stuck.push(...found.slice(0, NAMED_MAX - stuck.length).map(describeClosedLevel));
        const waiting = rows.filter(({ resets_at }) => resets_at);
        const named = waiting.slice(0, NAMED_MAX - spent.length);
        spent.push(...named.map(({ path, resets_at }) => `${path} resets at ${resets_at}`));
        unnamed += waiting.length - named.length;
        after = next;
      }
      const kept = (this.#samples.get(partitionId) ?? []).filter(
        (each) => each.step > step - HISTORY_STEPS && each.step < step,
      );
      samples.set(partitionId, [...kept, { step, uses: own.busiest(LIMIT_HISTORY_RULES_MAX) }]);
    }
    this.#samples = samples;
    this.uses = all.all;
    this.stuck = stuck;
    this.spent = unnamed === 0 ? spent : [...spent, `and ${unnamed} more`];
  }

  /** Merges the samples of all coordinator partitions. Omits partitions without a leader. */
  async history(): Promise<readonly LimitRuleUsageHistory[]> {
    const first = Math.floor(this.#clock.nowMs() / LIMIT_HISTORY_STEP_MS) - HISTORY_STEPS + 1;
    const answers = await Promise.allSettled(
      coordinatorPartitions(this.#host).map((partitionId) =>
        queryInspector<readonly Sample[]>(this.#host, {
          partitionId,
          name: HISTORY,
          request: null,
          leaderTimeoutMs: 0,
        }),
      ),
    );
    const rules = new Map<string, Series>();
    for (const answer of answers) {
      if (answer.status === "rejected") continue;
      for (let at = 0; at < HISTORY_STEPS; at++) {
        const { uses = [] } = answer.value.findLast(({ step }) => step <= first + at) ?? {};
        for (const use of uses) addUse(rules, use, at);
      }
    }
    return [...rules.values()];
  }
}

interface Series extends LimitRuleUsageHistory {
  readonly waiting: number[];
  readonly used: Record<string, number[]>;
}

function addUse(
  rules: Map<string, Series>,
  { pattern, waiting, amounts }: LimitRuleUsage,
  at: number,
) {
  const zeros = () => new Array<number>(HISTORY_STEPS).fill(0);
  const series = rules.get(pattern) ?? { pattern, waiting: zeros(), used: {} };
  rules.set(pattern, series);
  series.waiting[at] = (series.waiting[at] ?? 0) + waiting;
  for (const { kind, name, used } of amounts) {
    const counts = series.used[`${kind} ${name}`] ?? zeros();
    series.used[`${kind} ${name}`] = counts;
    counts[at] = Math.max(counts[at] ?? 0, used);
  }
}

/**
 * Returns true if a limit has been backing off for too long. The time is measured only until its
 * latest pause ended, since no call may have been tried after that.
 */
function isStuck({ back_off }: LimitPathUsage, nowMs: number): boolean {
  if (back_off === null) return false;
  const lastMs = Math.min(nowMs, Date.parse(back_off.until));
  return lastMs - Date.parse(back_off.since) >= BACK_OFF_MS_MAX;
}

/** Omits the closing call's limit, which names a tenant, since `/health` needs no token. */
function describeClosedLevel({ path, back_off }: LimitPathUsage): string {
  const call = back_off?.closed_by;
  return call === undefined ? path : `${path} (closed by ${call.id})`;
}

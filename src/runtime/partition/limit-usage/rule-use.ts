import type { LimitPathUsage, LimitRuleUsage } from "#core/api-types/limit-usage";

/** Aggregates the usage of levels by rule, and keeps only the busiest levels of each rule. */
export class RuleUsageAggregator {
  readonly #byPattern = new Map<string, LimitRuleUsage>();
  readonly #levelsMax: number;

  constructor(levelsMax: number) {
    this.#levelsMax = levelsMax;
  }

  get all(): readonly LimitRuleUsage[] {
    return [...this.#byPattern.values()].sort((a, b) => (a.pattern < b.pattern ? -1 : 1));
  }

  /** The rules with the most waiting calls, and then with the fullest rates and budgets. */
  busiest(count: number): readonly LimitRuleUsage[] {
    const order = (a: LimitRuleUsage, b: LimitRuleUsage) =>
      b.waiting - a.waiting || fillOf(b) - fillOf(a);
    return this.all.toSorted(order).slice(0, count);
  }

  add(page: readonly LimitPathUsage[]): void {
    for (const [pattern, levels] of Map.groupBy(page, ({ rule }) => rule)) {
      if (pattern === null) continue;
      const known = this.#byPattern.get(pattern);
      const parts = known === undefined ? levels : [known, ...levels];
      const amounts = Map.groupBy(
        parts.flatMap((each) => each.amounts),
        ({ kind, name }) => `${kind} ${name}`,
      );
      this.#byPattern.set(pattern, {
        pattern,
        level_count: (known?.level_count ?? 0) + levels.length,
        running: Math.max(...parts.map(({ running }) => running)),
        waiting: parts.reduce((sum, { waiting }) => sum + waiting, 0),
        held: levels.reduce((sum, each) => sum + (each.cause ? each.waiting : 0), known?.held ?? 0),
        oldest_at: parts.flatMap(({ oldest_at }) => oldest_at ?? []).sort()[0] ?? null,
        amounts: Array.from(amounts.values(), (all) =>
          all.reduce((most, each) => (each.used > most.used ? each : most)),
        ),
        levels: [...(known?.levels ?? []), ...levels].sort(busiestFirst).slice(0, this.#levelsMax),
      });
    }
  }
}

function busiestFirst(a: LimitPathUsage, b: LimitPathUsage): number {
  return b.waiting - a.waiting || shareOf(b) - shareOf(a) || (a.path < b.path ? -1 : 1);
}

function shareOf(level: LimitPathUsage): number {
  const slots = level.concurrency === null ? 0 : level.running / level.concurrency;
  return Math.max(slots, fillOf(level));
}

function fillOf({ amounts }: LimitPathUsage | LimitRuleUsage): number {
  return Math.max(0, ...amounts.map(({ used, count }) => used / count));
}

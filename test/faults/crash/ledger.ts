/** What happened, as seen from outside: the memory of this process, not of the server. */
import { Checks } from "./checks.ts";
import type { DeploymentReport } from "./deployment-report.ts";

/** A counter of the run. */
export interface CounterName {
  readonly service: "Counter" | "LazyCounter";
  readonly key: string;
}

/** An addition whose result a client has seen. */
export interface CountedAddition {
  readonly operation: string;
  readonly startedAtMs: number;
  readonly answeredAtMs: number;
  readonly count: number;
}

/** A call of a debounce or singleton whose result a client has seen. */
export interface GroupedCall {
  readonly operation: string;
  readonly mode: "debounce" | "join" | "next";
  readonly group: string;
  readonly startedAtMs: number;
  readonly answeredAtMs: number;
  /** Its result: the operation whose input has run, and the value of that run's step. */
  readonly run: { readonly operation: string; readonly value: string };
}

/** Of so many calls of one mode, some must have shared a run. */
const GROUPED_CALLS_MIN = 30;

/** Collects observations; says at the end which properties hold. */
export class Ledger extends Checks {
  /** Operations that must be on each counter, by `service/key`. */
  readonly #expected = new Map<string, Set<string>>();
  readonly #counted = new Map<string, CountedAddition[]>();
  readonly #grouped = new Map<string, GroupedCall>();
  readonly #stepValues = new Map<string, Set<string>>();
  readonly #recorded: (readonly [operation: string, value: string])[] = [];
  readonly #fired = new Map<string, number>();
  readonly #delayed = new Map<string, number>();
  readonly #awakeables = new Map<string, PromiseWithResolvers<string>>();

  /** The operation was acknowledged, or something that was promises it. */
  expectAddition({ service, key }: CounterName, operation: string): void {
    const name = `${service}/${key}`;
    let expected = this.#expected.get(name);
    if (expected === undefined) {
      expected = new Set();
      this.#expected.set(name, expected);
    }
    expected.add(operation);
  }

  /** A client has seen the result of an addition. */
  addCounted({ service, key }: CounterName, addition: CountedAddition): void {
    const name = `${service}/${key}`;
    const counted = this.#counted.get(name) ?? [];
    counted.push(addition);
    this.#counted.set(name, counted);
  }

  addGrouped(call: GroupedCall): void {
    this.#grouped.set(call.operation, call);
  }

  /** The operation has to fire, and not before `dueAtMs` as the server said; 0 if it did not. */
  expectFiring(operation: string, dueAtMs: number): void {
    this.#delayed.set(operation, dueAtMs);
  }

  /** Takes what a handler tells. */
  report(report: DeploymentReport): void {
    switch (report.kind) {
      case "ready":
        return;
      case "step":
        this.#valuesOf(report.operation).add(report.value);
        return;
      case "fired": {
        const { operation, dueAtMs, firedAtMs } = report;
        // A handler may run again after a crash; its first run is the one that could be early.
        if (!this.#fired.has(operation)) this.#fired.set(operation, firedAtMs);
        const early = `${operation} fired ${dueAtMs - firedAtMs} ms early`;
        this.check("no timer fires early", firedAtMs >= dueAtMs, () => early);
        return;
      }
      case "awakeable":
        this.#awakeable(report.operation).resolve(report.id);
        return;
      case "violation":
        this.check("handlers see nothing impossible", false, () => report.text);
    }
  }

  /** Id of the awakeable that the operation published, once it has. */
  awakeableOf(operation: string): Promise<string> {
    return this.#awakeable(operation).promise;
  }

  /** Notes a recorded result. On a busy machine, the report of its step can come later. */
  addRecorded(operation: string, value: string): void {
    this.#recorded.push([operation, value]);
  }

  /** Checks that each recorded result is one that a step really produced. */
  checkSteps(): void {
    for (const [operation, value] of this.#recorded.splice(0)) {
      const isKnown = this.#stepValues.get(operation)?.has(value) === true;
      this.check("a recorded step result is one that a step returned", isKnown, () => {
        return `${operation} returned ${value}, which no step produced`;
      });
    }
  }

  /** Counters that were written to. */
  counters(): CounterName[] {
    return [...this.#expected.keys()].map((name) => {
      const [service, key] = name.split("/") as ["Counter" | "LazyCounter", string];
      return { service, key };
    });
  }

  /** Operations missing from what a counter has done. */
  missingAdditions({ service, key }: CounterName, done: readonly string[]): string[] {
    const present = new Set(done);
    const expected = this.#expected.get(`${service}/${key}`) ?? new Set();
    return [...expected].filter((operation) => !present.has(operation));
  }

  /** Compares the final state of a counter with what was acknowledged. */
  checkCounter(
    { service, key }: CounterName,
    final: { readonly count: number; readonly done: readonly string[]; readonly owner: unknown },
  ): void {
    const name = `${service}/${key}`;
    const expected = this.#expected.get(name) ?? new Set<string>();
    const done = new Set(final.done);
    for (const operation of expected) {
      this.check("every acknowledged effect is there", done.has(operation), () => {
        return `${operation} is missing on ${name}`;
      });
    }
    for (const operation of done) {
      this.check("no effect appears that nobody asked for", expected.has(operation), () => {
        return `${operation} is on ${name}`;
      });
    }
    this.check("no effect is there twice", final.count === done.size, () => {
      return `${name} counts ${final.count} for ${done.size} operations`;
    });
    this.check("every key is free in the end", final.owner === null, () => {
      return `${name} is held by ${String(final.owner)}`;
    });
    this.#checkOrder(name);
  }

  /** Results on one key are distinct, and a later request sees a later count. */
  #checkOrder(name: string): void {
    const counted = this.#counted.get(name) ?? [];
    const counts = new Set(counted.map((addition) => addition.count));
    this.check("results on one key are distinct", counts.size === counted.length, () => {
      return `${name} gave ${counted.length} results, ${counts.size} distinct`;
    });
    const byStart = counted.toSorted((left, right) => left.startedAtMs - right.startedAtMs);
    const byAnswer = counted.toSorted((left, right) => left.answeredAtMs - right.answeredAtMs);
    let answered = 0;
    let highest: CountedAddition | undefined;
    for (const addition of byStart) {
      for (; answered < byAnswer.length; answered++) {
        const earlier = byAnswer[answered] as CountedAddition;
        if (earlier.answeredAtMs >= addition.startedAtMs) break;
        if (highest === undefined || earlier.count > highest.count) highest = earlier;
      }
      const before = highest;
      const isInOrder = before === undefined || before.count < addition.count;
      this.check("operations on one key are serial in real time", isInOrder, () => {
        return `${addition.operation} on ${name} counted ${addition.count} after ${before?.count}`;
      });
    }
  }

  /** Compares the result of each call of a group with that of the call which has run for it. */
  checkGroups(): void {
    const calls = [...this.#grouped.values()];
    for (const { operation, mode, group, startedAtMs, run } of calls) {
      this.addRecorded(run.operation, run.value);
      const runner = this.#grouped.get(run.operation);
      const isShared = runner?.group === group && runner.run.value === run.value;
      const describe = () => `${operation} of ${group} got ${JSON.stringify({ run, runner })}`;
      this.check("a call gets the result of a run of its group", isShared, describe);
      // A call may still join a run whose end is on its way to the group.
      if (mode === "join" || runner === undefined) continue;
      const isFresh = runner.answeredAtMs > startedAtMs;
      this.check("a debounce or next run does not end before its calls begin", isFresh, describe);
    }
    for (const [mode, own] of Map.groupBy(calls, (call) => call.mode)) {
      if (own.length < GROUPED_CALLS_MIN) continue;
      const isCombined = own.some(({ operation, run }) => run.operation !== operation);
      this.check("groups combine calls", isCombined, () => `each call of ${mode} has run alone`);
    }
  }

  /** Checks that all that was delayed has fired. */
  checkFirings(): void {
    for (const [operation, dueAtMs] of this.#delayed) {
      const firedAtMs = this.#fired.get(operation);
      this.check("every timer fires", firedAtMs !== undefined, () => `${operation} never fired`);
      const isDue = firedAtMs === undefined || firedAtMs >= dueAtMs;
      this.check("no timer fires early", isDue, () => {
        return `${operation} fired at ${firedAtMs}, was answered to be due at ${dueAtMs}`;
      });
    }
  }

  #valuesOf(operation: string): Set<string> {
    let values = this.#stepValues.get(operation);
    if (values === undefined) {
      values = new Set();
      this.#stepValues.set(operation, values);
    }
    return values;
  }

  #awakeable(operation: string): PromiseWithResolvers<string> {
    let awakeable = this.#awakeables.get(operation);
    if (awakeable === undefined) {
      awakeable = Promise.withResolvers<string>();
      this.#awakeables.set(operation, awakeable);
    }
    return awakeable;
  }
}

import type {
  HandlerReplayReport,
  ReplayProblem,
  ReplayReport,
} from "#core/api-types/replay-check";
import type { ReplayFinding } from "./describe-problem.ts";
import { describeSkippedCalls, type SkippedCall } from "./skipped-calls.ts";

/** The replay outcome of a set of similar calls. */
interface Outcome extends Pick<ReplayProblem, "example" | "count"> {
  /** Undefined if the calls can continue on the new code. */
  readonly finding?: ReplayFinding | undefined;
  /** Whether the calls also fail without the new code. */
  readonly isOld?: boolean;
}

interface Collected {
  calls: number;
  /**
   * The problems that the new code causes, keyed by `ReplayFinding.sort`, which groups equal
   * problems. `old` lists the problems of calls that also fail on their old code.
   */
  readonly problems: Map<string, ReplayProblem>;
  readonly old: Map<string, ReplayProblem>;
}

/** Builds a replay report, which lists each problem of a handler once, with a count. */
export class ReplayReportBuilder {
  readonly skipped: SkippedCall[] = [];
  unstarted = 0;
  readonly #handlers = new Map<string, Collected>();

  note(
    { service, handler }: { readonly service: string; readonly handler: string },
    { example, count, finding, isOld }: Outcome,
  ): void {
    const name = `${service}/${handler}`;
    const collected = this.#handlers.get(name) ?? { calls: 0, problems: new Map(), old: new Map() };
    this.#handlers.set(name, collected);
    collected.calls += count;
    if (finding === undefined) return;
    const problems: Collected["problems"] = isOld ? collected.old : collected.problems;
    const known = problems.get(finding.sort) ?? { ...finding.details, example, count: 0 };
    problems.set(finding.sort, { ...known, count: known.count + count });
  }

  finish(journalBytesMax: number): ReplayReport {
    const handlers = [...this.#handlers].map(
      ([handler, { calls, problems, old }]): HandlerReplayReport => ({
        handler,
        calls,
        problems: [...problems.values()],
        already_failing: [...old.values()],
      }),
    );
    return {
      calls: handlers.reduce((sum, { calls }) => sum + calls, 0),
      failures: countOf(handlers.flatMap(({ problems }) => problems)),
      skipped: this.skipped.length,
      skipped_calls: describeSkippedCalls(this.skipped, journalBytesMax),
      unstarted: this.unstarted,
      already_failing: countOf(handlers.flatMap(({ already_failing: old = [] }) => old)),
      handlers,
    };
  }
}

function countOf(problems: readonly ReplayProblem[]): number {
  return problems.reduce((sum, { count }) => sum + count, 0);
}

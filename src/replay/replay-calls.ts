import type { InvocationId } from "#model";
import { describeProblem, type Finding } from "./describe-problem.ts";
import type { RecordedCall } from "./recorded-call.ts";
import {
  type AskRows,
  type CallChoice,
  findCalls,
  JournalTooLong,
  readJournal,
  readShortJournals,
} from "./recorded-calls.ts";
import type { HandlerReport, ReplayProblem, ReplayReport } from "./replay-report.ts";
import type { ReplayTarget } from "./replay-target.ts";

/** What to replay against which code. */
export interface ReplayRequest extends Omit<CallChoice, "services"> {
  readonly ask: AskRows;
  /** Longer journals are skipped. */
  readonly journalBytesMax?: number;
  readonly target: ReplayTarget;
  /** All of the target if left out. */
  readonly services?: readonly string[] | undefined;
  /** Told from time to time how many calls have been replayed. */
  readonly onProgress?: (callCount: number) => void;
  /** Asked before each call; the others are skipped once it is true. */
  readonly isOver?: () => boolean;
}

/** The new code gave no answer, so that it is not known what it would do with a call. */
export class ReplayUnanswered extends Error {}

type Mutable<T> = { -readonly [Member in keyof T]: T[Member] };
interface Collected {
  calls: number;
  /** By their sort. */
  readonly problems: Map<string, Mutable<ReplayProblem>>;
}

/** Journals read and replayed at a time. */
const LANES = 4;
const BATCH_CALLS_MAX = 50;
const NOTE_EVERY = 100;

/**
 * Repeats recorded calls with new code, and tells what became of them.
 *
 * @throws ReplayUnanswered, and what `ask` throws
 */
export async function replayCalls(request: ReplayRequest): Promise<ReplayReport> {
  const { ask, target, journalBytesMax, onProgress, isOver = () => false } = request;
  const journalOf = (id: InvocationId) =>
    readJournal(ask, id, journalBytesMax).catch(skipIfTooLong);
  const services = request.services ?? target.manifest.services.map(({ name }) => name);
  const calls = services.length === 0 ? [] : [...(await findCalls(ask, { ...request, services }))];
  const reports = new Map<string, Collected>();
  let done = 0;
  let skipped = 0;
  let hasFailed = false;
  const batchSize = Math.min(BATCH_CALLS_MAX, Math.ceil(calls.length / LANES));
  const replayBatch = async (batch: typeof calls): Promise<void> => {
    const ids = batch.map(({ id }) => id);
    const short = isOver() ? undefined : await readShortJournals(ask, ids, journalBytesMax);
    for (const call of batch) {
      if (hasFailed) return;
      const entries = isOver() ? undefined : (short?.get(call.id) ?? (await journalOf(call.id)));
      if (entries === undefined) skipped++;
      // It may be gone by now.
      else if (entries.length > 1)
        note(reports, call, await replayOne(target, { ...call, entries }));
      if (++done % NOTE_EVERY === 0) onProgress?.(done);
    }
  };
  const replayNext = async (): Promise<void> => {
    while (calls.length > 0 && !hasFailed) await replayBatch(calls.splice(0, batchSize));
  };
  try {
    await Promise.all(Array.from({ length: LANES }, replayNext));
  } catch (error) {
    hasFailed = true;
    throw error;
  }
  const handlers = [...reports].map(
    ([handler, { calls: count, problems: found }]): HandlerReport => ({
      handler,
      calls: count,
      problems: [...found.values()],
    }),
  );
  const problems = handlers.flatMap((report) => report.problems);
  return {
    calls: sum(handlers.map((report) => report.calls)),
    failures: sum(problems.map(({ count }) => count)),
    skipped,
    handlers,
  };
}

function skipIfTooLong(error: unknown): undefined {
  if (!(error instanceof JournalTooLong)) throw error;
}

/** What is wrong with a call; undefined if nothing is. */
async function replayOne(target: ReplayTarget, call: RecordedCall): Promise<Finding | undefined> {
  const verdict = await target.replay(call).catch((cause: Error) => {
    const name = `${call.target.service}/${call.target.handler}`;
    throw new ReplayUnanswered(`${name} cannot repeat ${call.id}: ${cause.message}`, { cause });
  });
  return verdict.kind === "same" ? undefined : describeProblem(call, verdict);
}

function note(
  reports: Map<string, Collected>,
  { id: example, target }: Pick<RecordedCall, "id" | "target">,
  found: Finding | undefined,
): void {
  const handler = `${target.service}/${target.handler}`;
  const report: Collected = reports.get(handler) ?? { calls: 0, problems: new Map() };
  reports.set(handler, report);
  report.calls++;
  if (found === undefined) return;
  const known = report.problems.get(found.sort);
  if (known === undefined) report.problems.set(found.sort, { ...found.details, example, count: 1 });
  else known.count++;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

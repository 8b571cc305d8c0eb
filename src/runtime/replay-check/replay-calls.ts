import type { CodeNeed, ReplayReport } from "#core/api-types/replay-check";
import type { InvocationId } from "#core/model/index";
import { describeProblem, type Finding } from "./describe-problem.ts";
import { failsAlready, readOldFailures } from "./old-failures.ts";
import type { RecordedCall } from "./recorded-call.ts";
import {
  type AskRows,
  type CallChoice,
  findCalls,
  JournalTooLong,
  readJournal,
  readShortJournals,
} from "./recorded-calls.ts";
import type { ReplayTarget } from "./replay-target.ts";
import { ReportDraft } from "./report-draft.ts";
import type { Difference, Verdict } from "./verdict.ts";

/** What to replay against which code. */
export interface ReplayRequest extends Omit<CallChoice, "services" | "alsoDeployment"> {
  readonly ask: AskRows;
  /** What needs code, as a node has counted it. What has no steps needs only its handler. */
  readonly needs?: readonly CodeNeed[] | undefined;
  /** The deployment that is registered at the address of the new code, if there is one. */
  readonly replaces?: string | undefined;
  /** Longer journals are skipped. */
  readonly journalBytesMax?: number;
  readonly target: ReplayTarget;
  /** If left out: all of the target, and of the deployment that it replaces. */
  readonly services?: readonly string[] | undefined;
  /** Told from time to time how many calls have been replayed. */
  readonly onProgress?: (callCount: number) => void;
  /** Told of each call that has been replayed. */
  readonly onReplayed?: ((call: ReplayedCall) => void) | undefined;
  /** Asked before each call; the others are skipped once it is true. */
  readonly isOver?: () => boolean;
}

export interface ReplayedCall {
  readonly id: InvocationId;
  readonly journalLength: number;
  /** Undefined if the new code takes the same steps. */
  readonly problem: string | undefined;
}

/** The new code gave no answer, so that it is not known what it would do with a call. */
export class ReplayUnanswered extends Error {}

/** A call that the new code cannot repeat. */
interface Broken {
  readonly call: Omit<RecordedCall, "entries">;
  readonly journalLength: number;
  readonly difference: Difference;
  readonly finding: Finding;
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
  const { ask, journalBytesMax, onProgress, isOver = () => false } = request;
  const journalOf = (id: InvocationId) =>
    readJournal(ask, id, journalBytesMax).catch(skipIfTooLong);
  const choice = choiceOf(request);
  const calls = choice.services.length === 0 ? [] : [...(await findCalls(ask, choice))];
  const draft = new ReportDraft();
  let done = 0;
  let hasFailed = false;
  const batchSize = Math.min(BATCH_CALLS_MAX, Math.ceil(calls.length / LANES));
  const replayBatch = async (batch: typeof calls): Promise<void> => {
    const ids = batch.map(({ id }) => id);
    const short = isOver() ? undefined : await readShortJournals(ask, ids, journalBytesMax);
    const broken: Broken[] = [];
    for (const call of batch) {
      if (hasFailed) return;
      const entries = isOver() ? undefined : (short?.get(call.id) ?? (await journalOf(call.id)));
      if (entries === undefined) draft.skipped++;
      // It may be gone by now.
      else if (entries.length > 1) broken.push(...(await replayOne(request, call, entries, draft)));
      if (++done % NOTE_EVERY === 0) onProgress?.(done);
    }
    await noteBroken(request, broken, draft);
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
  noteUnstarted(request, choice, draft);
  return draft.finish();
}

function choiceOf(request: ReplayRequest): CallChoice {
  const { services, target, replaces } = request;
  if (services !== undefined) return { ...request, services };
  const names = target.manifest.services.map(({ name }) => name);
  return { ...request, services: names, alsoDeployment: replaces };
}

function skipIfTooLong(error: unknown): undefined {
  if (!(error instanceof JournalTooLong)) throw error;
}

/** Notes a call that goes on, and returns one that does not. */
async function replayOne(
  { target, onReplayed }: ReplayRequest,
  call: Broken["call"],
  entries: RecordedCall["entries"],
  draft: ReportDraft,
): Promise<readonly Broken[]> {
  const recorded = { ...call, entries };
  const verdict: Verdict = await target.replay(recorded).catch((cause: Error) => {
    const name = `${call.target.service}/${call.target.handler}`;
    throw new ReplayUnanswered(`${name} cannot repeat ${call.id}: ${cause.message}`, { cause });
  });
  const facts = { id: call.id, journalLength: entries.length };
  if (verdict.kind === "same") {
    onReplayed?.({ ...facts, problem: undefined });
    draft.note(call.target, { example: call.id, count: 1 });
    return [];
  }
  const finding = describeProblem(recorded, verdict);
  onReplayed?.({ ...facts, problem: finding.details.problem });
  return [{ call, journalLength: entries.length, difference: verdict, finding }];
}

async function noteBroken(
  { ask, ids, replaces }: ReplayRequest,
  broken: readonly Broken[],
  draft: ReportDraft,
): Promise<void> {
  // Who names calls asks whether these would go on. And at the same address, the failures so far
  // may be those of the new code.
  const excusable = broken.filter(({ call }) => ids === undefined && call.deployment !== replaces);
  const old = await readOldFailures(
    ask,
    excusable.map(({ call }) => call.id),
  );
  for (const { call, finding, ...facts } of broken) {
    const isOld = failsAlready(call, facts, old.get(call.id));
    draft.note(call.target, { example: call.id, count: 1, finding, isOld });
  }
}

/** Calls without steps, schedules and subscriptions can run if their handler is there. */
function noteUnstarted(
  { needs = [], target, ids }: ReplayRequest,
  { services, alsoDeployment, onlyDeployment, exceptDeployment }: CallChoice,
  draft: ReportDraft,
): void {
  for (const need of needs) {
    const { kind, service, handler, service_type: type, deployment, count, example } = need;
    const isChosen =
      (services.includes(service) || deployment === alsoDeployment) &&
      deployment === (onlyDeployment ?? deployment) &&
      deployment !== exceptDeployment;
    if (kind === "running" || !isChosen) continue;
    const problem = target.findMissing({ service, handler, serviceType: type });
    const finding = problem === undefined ? problem : { sort: kind, details: { problem, kind } };
    draft.unstarted += count;
    draft.note(need, { example, count, finding, isOld: deployment === null && ids === undefined });
  }
}

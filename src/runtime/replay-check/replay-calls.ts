import {
  type CodeDependents,
  REPLAYED_JOURNAL_BYTES_MAX,
  type ReplayReport,
} from "#core/api-types/replay-check";
import type { InvocationId } from "#core/model/index";
import { describeReplayProblem, type ReplayFinding } from "./describe-problem.ts";
import { failsOnOldCode, readOldCodeFailures } from "./old-failures.ts";
import { hasRecordedStep, type RecordedCall } from "./recorded-call.ts";
import {
  findCallsToReplay,
  findServicesOfCalls,
  findStetDetails,
  JournalTooLong,
  type QueryRows,
  type ReplayCallSelection,
  readJournal,
  readJournalSizes,
  readShortJournals,
} from "./recorded-calls.ts";
import type { ReplayTarget } from "./replay-target.ts";
import { ReplayReportBuilder } from "./report-draft.ts";
import type { SkippedCall } from "./skipped-calls.ts";
import type { ReplayDifference, ReplayVerdict } from "./verdict.ts";

/** Says which calls to replay, and against which code. */
export interface ReplayRequest extends Omit<ReplayCallSelection, "services" | "alsoDeployment"> {
  readonly ask: QueryRows;
  /**
   * The calls, schedules and subscriptions that depend on each handler, as a node has counted them.
   * Those without recorded steps cannot be replayed, so the check only verifies that the new code
   * has their handler.
   */
  readonly needs?: readonly CodeDependents[] | undefined;
  /** The deployment that is registered at the address of the new code, if there is one. */
  readonly replaces?: string | undefined;
  /** Set if the deploy leaves the declared schedules as they are, so they need their handlers. */
  readonly keepsSchedules?: boolean;
  /** Calls whose journal is larger than this are skipped. */
  readonly journalBytesMax?: number;
  readonly target: ReplayTarget;
  /**
   * The services whose calls are replayed. Defaults to all services of the target, of the
   * deployment that it replaces, and of the calls in `ids`.
   */
  readonly services?: readonly string[] | undefined;
  /** Called periodically with the number of calls processed so far. */
  readonly onProgress?: (callCount: number) => void;
  /** Called after each call that was replayed. */
  readonly onReplayed?: ((call: ReplayedCall) => void) | undefined;
  /** Checked before each call. Once it returns true, the remaining calls are skipped. */
  readonly isOver?: () => boolean;
}

export interface ReplayedCall {
  readonly id: InvocationId;
  readonly journalLength: number;
  /**
   * Describes how the new code diverges from the recorded steps. Undefined if it takes the same
   * steps.
   */
  readonly problem: string | undefined;
}

/**
 * Thrown when the new code does not respond properly, so that the outcome of a replay is unknown.
 */
export class ReplayResponseError extends Error {}

/** A call that the new code fails to replay. */
interface Broken {
  readonly call: Omit<RecordedCall, "entries">;
  readonly journalLength: number;
  readonly difference: ReplayDifference;
  readonly finding: ReplayFinding;
}

/** The number of journals that are read and replayed concurrently. */
const CONCURRENCY = 4;
/**
 * Larger journals are read and replayed one at a time, since a journal takes several times its size
 * in memory on its way from the query to the deployment.
 */
const CONCURRENT_JOURNAL_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Lambda and proxies refuse large requests, so a missing response to a larger journal says nothing
 * about the new code. The check skips such a call instead of failing.
 */
const ALWAYS_ACCEPTED_BYTES_MAX = 16 * 1024 * 1024;
const BATCH_CALLS_MAX = 50;
const NOTE_EVERY = 100;

/**
 * Replays recorded calls against new code, and returns a report.
 * @throws ReplayResponseError, or any error that `ask` throws
 */
export async function replayCalls(request: ReplayRequest): Promise<ReplayReport> {
  const { ask, onProgress, isOver = () => false } = request;
  const { journalBytesMax = REPLAYED_JOURNAL_BYTES_MAX } = request;
  const named = await findServicesOfCalls(ask, request.ids ?? []);
  const unknown = [...new Set(request.ids)].filter((id) => !named.has(id));
  const choice = choiceOf(request, named.values());
  // Fetch one call more than requested, to find out whether any are left out.
  const oneMore = { ...choice, count: choice.count + 1 };
  const found = choice.services.length === 0 ? [] : await findCallsToReplay(ask, oneMore);
  const chosen = found.slice(0, choice.count);
  const details = await findStetDetails(
    ask,
    chosen.map(({ id }) => id),
  );
  const calls = chosen.map((call) => ({ ...call, ...details.get(call.id) }));
  const draft = new ReplayReportBuilder();
  let done = 0;
  let hasFailed = false;
  const batchSize = Math.min(BATCH_CALLS_MAX, Math.ceil(calls.length / CONCURRENCY));
  const skip = (id: string, cause: SkippedCall["cause"]) => {
    draft.skipped.push({ id, cause });
    return [];
  };
  const replayCall = async (call: Broken["call"], known?: RecordedCall["entries"]) => {
    if (hasFailed) return [];
    if (isOver()) return skip(call.id, "out-of-time");
    const entries =
      known ?? (await readJournal(ask, call.id, journalBytesMax).catch(skipIfTooLong));
    if (entries === undefined) return skip(call.id, "too-long");
    // The journal is empty if it has been deleted in the meantime.
    return entries.length > 1 ? await replayOne(request, call, entries, draft) : [];
  };
  let lastLongReplay: Promise<readonly Broken[]> = Promise.resolve([]);
  const replayBySize = (call: Broken["call"], bytes = 0, known?: RecordedCall["entries"]) => {
    if (bytes > journalBytesMax) return skip(call.id, "too-long");
    if (bytes <= CONCURRENT_JOURNAL_BYTES_MAX) return replayCall(call, known);
    // A failure ends the whole check, so it may reject the replays that wait behind it.
    lastLongReplay = lastLongReplay.then(() =>
      replayCall(call).catch((error: unknown) => {
        if (bytes <= ALWAYS_ACCEPTED_BYTES_MAX || !(error instanceof ReplayResponseError))
          throw error;
        return skip(call.id, "not-accepted");
      }),
    );
    return lastLongReplay;
  };
  const replayBatch = async (batch: typeof calls): Promise<void> => {
    const ids = batch.map(({ id }) => id);
    const sizes = isOver() ? new Map<string, number>() : await readJournalSizes(ask, ids);
    const short = await readShortJournals(ask, sizes);
    const broken: Broken[] = [];
    for (const call of batch) {
      if (hasFailed) return;
      broken.push(...(await replayBySize(call, sizes.get(call.id), short.get(call.id))));
      if (++done % NOTE_EVERY === 0) onProgress?.(done);
    }
    await noteBroken(request, broken, draft);
  };
  const replayNext = async (): Promise<void> => {
    while (calls.length > 0 && !hasFailed) await replayBatch(calls.splice(0, batchSize));
  };
  try {
    await Promise.all(Array.from({ length: CONCURRENCY }, replayNext));
  } catch (error) {
    hasFailed = true;
    throw error;
  }
  noteUnstarted(request, choice, draft);
  return {
    ...draft.finish(journalBytesMax),
    has_more: found.length > choice.count,
    ...(unknown.length > 0 && { unknown_invocations: unknown }),
  };
}

function choiceOf(request: ReplayRequest, servicesOfIds: Iterable<string>): ReplayCallSelection {
  const { services, target, replaces } = request;
  if (services !== undefined) return { ...request, services };
  const names = target.manifest.services.map(({ name }) => name);
  return {
    ...request,
    services: [...new Set([...names, ...servicesOfIds])],
    alsoDeployment: replaces,
  };
}

function skipIfTooLong(error: unknown): undefined {
  if (!(error instanceof JournalTooLong)) throw error;
}

/** Replays one call. Adds it to the report if it passes, and returns it if it fails. */
async function replayOne(
  { target, onReplayed }: ReplayRequest,
  call: Broken["call"],
  entries: RecordedCall["entries"],
  draft: ReplayReportBuilder,
): Promise<readonly Broken[]> {
  const recorded = { ...call, entries };
  const hasStep = hasRecordedStep(recorded);
  // A completed call needs no handler any more.
  if (call.hasEnded && (!hasStep || target.findMissing(call.target) !== undefined)) return [];
  if (!hasStep) draft.unstarted++;
  const verdict: ReplayVerdict = await target.replay(recorded).catch((cause: Error) => {
    const name = `${call.target.service}/${call.target.handler}`;
    throw new ReplayResponseError(`${name} cannot repeat ${call.id}: ${cause.message}`, { cause });
  });
  const info = { id: call.id, journalLength: entries.length };
  if (verdict.kind === "same") {
    onReplayed?.({ ...info, problem: undefined });
    draft.note(call.target, { example: call.id, count: 1 });
    return [];
  }
  const finding = describeReplayProblem(recorded, verdict);
  onReplayed?.({ ...info, problem: finding.details.problem });
  return [{ call, journalLength: entries.length, difference: verdict, finding }];
}

async function noteBroken(
  { ask, ids, replaces }: ReplayRequest,
  broken: readonly Broken[],
  draft: ReplayReportBuilder,
): Promise<void> {
  // A call that already failed on the old code is not blamed on the new code, with two exceptions.
  // A user who selects calls by id needs to know whether those calls can continue. And if the call
  // is pinned to the deployment that the new code replaces, its earlier failures may come from the
  // new code.
  const excusable = broken.filter(({ call }) => ids === undefined && call.deployment !== replaces);
  const old = await readOldCodeFailures(
    ask,
    excusable.map(({ call }) => call.id),
  );
  for (const { call, finding, ...replay } of broken) {
    const isOld = failsOnOldCode(call, replay, old.get(call.id));
    draft.note(call.target, { example: call.id, count: 1, finding, isOld });
  }
}

/**
 * Adds schedules, subscriptions and calls without steps to the report. They pass if the new code
 * has their handler.
 */
function noteUnstarted(
  { needs = [], target, ids, keepsSchedules }: ReplayRequest,
  { services, alsoDeployment, onlyDeployment, exceptDeployment }: ReplayCallSelection,
  draft: ReplayReportBuilder,
): void {
  for (const need of needs) {
    const { kind, service, handler, service_type: type, deployment, count, example } = need;
    const isChosen =
      (services.includes(service) || deployment === alsoDeployment) &&
      deployment === (onlyDeployment ?? deployment) &&
      deployment !== exceptDeployment;
    if (kind === "running" || (need.is_declared && !keepsSchedules) || !isChosen) continue;
    const problem = target.findMissing({ service, handler, serviceType: type });
    const finding = problem === undefined ? problem : { sort: kind, details: { problem, kind } };
    draft.unstarted += count;
    draft.note(need, { example, count, finding, isOld: deployment === null && ids === undefined });
  }
}

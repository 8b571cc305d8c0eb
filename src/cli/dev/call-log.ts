/** Prints a line in `stet dev` for each notable change of an invocation. */
import { escapeLine } from "#base/display-text";
import { formatElapsed } from "#base/elapsed";
import { plural } from "#base/plural";
import { adviceForAttempt } from "#core/errors/index";
import { formatTarget, type InvocationId } from "#core/model/index";
import {
  type InvocationChanges,
  type InvocationProgress,
  type PartitionHost,
  progressTokenOf,
} from "#runtime/partition/index";

export interface CallLogOptions {
  readonly partitions: Pick<PartitionHost, "changes" | "progress">;
  readonly print: (line: string) => void;
  readonly nowMs: () => number;
  /** Whether the service is down only because `stet dev` is restarting it. */
  readonly isRestarting: () => boolean;
}

interface ReportedState {
  readonly mark: string;
  readonly failures: number;
}

/** Maximum number of lines per batch of changes. Further calls are only counted. */
const LINES_MAX = 30;
/** Number of recent calls whose last printed state is remembered. */
const REPORTED_MAX = 10_000;
/** The error code for a service that is unreachable. */
const UNREACHABLE_CODE = "RT0010";
/** The error code for a handler whose steps differ from its journal. */
const JOURNAL_MISMATCH_CODE = "RT0016";
/** Maximum length of a handler's error message. */
const CHARACTERS_MAX = 400;

/** Subscribes to changes of invocations and prints them, until it is closed. */
export class CallLog {
  readonly #options: CallLogOptions;
  readonly #reported = new Map<InvocationId, ReportedState>();
  /** The advice that was printed for each handler, so that it is printed only once. */
  readonly #advised = new Set<string>();
  readonly #reader: ReturnType<InvocationChanges["subscribe"]>;

  constructor(options: CallLogOptions) {
    this.#options = options;
    this.#reader = options.partitions.changes.subscribe();
    void this.#read();
  }

  close(): void {
    this.#reader.close();
  }

  async #read(): Promise<void> {
    const { partitions, print } = this.#options;
    for (;;) {
      const changes = await this.#reader.next();
      if (changes === undefined) return;
      const { ids, isPartial } = changes;
      const looks = ids.slice(0, LINES_MAX).map(async (invocationId) => {
        const request = { invocationId, known: undefined };
        const progress = await partitions.progress(request).catch(() => undefined);
        if (progress !== undefined) this.#report(invocationId, progress);
      });
      await Promise.all(looks);
      if (isPartial) print("… many calls; the console shows all");
      else if (ids.length > LINES_MAX) print(`… and ${ids.length - LINES_MAX} more calls`);
    }
  }

  #report(id: InvocationId, progress: InvocationProgress): void {
    const { state, nextStartAtMs = 0 } = progress;
    const before = this.#reported.get(id);
    const mark = `${progress.incarnation} ${progressTokenOf(progress)}`;
    if (before?.mark === mark) return;
    const isFailure = state === "backing-off" && progress.failure !== undefined;
    if (isFailure && progress.failureCode === UNREACHABLE_CODE && this.#options.isRestarting())
      return;
    const failures = (before?.failures ?? 0) + (isFailure ? 1 : 0);
    this.#reported.delete(id);
    this.#reported.set(id, { mark, failures });
    for (const oldest of this.#reported.keys()) {
      if (this.#reported.size <= REPORTED_MAX) break;
      this.#reported.delete(oldest);
    }
    const nowMs = this.#options.nowMs();
    const inMs = Math.max(0, nextStartAtMs - nowMs);
    const text = describeInvocationProgress(progress, {
      tookMs: nowMs - progress.createdAtMs,
      inMs,
      failures,
    });
    if (text === undefined) return;
    const { scope } = progress.target;
    const scopeText = scope === undefined ? "" : ` in the scope ${scope}`;
    this.#options.print(`${escapeLine(formatTarget(progress.target))}${scopeText}  ${text}`);
    this.#advise(id, progress);
  }

  #advise(
    id: InvocationId,
    { target: { service, handler }, failureCode, failure }: InvocationProgress,
  ): void {
    // An unreachable service gets a separate warning, and needs no advice here.
    const advice =
      failureCode === UNREACHABLE_CODE
        ? undefined
        : adviceForAttempt(failureCode, failure?.message);
    const subject = `${service}/${handler} ${failureCode} ${advice}`;
    if (advice === undefined || this.#advised.has(subject)) return;
    this.#advised.add(subject);
    this.#options.print(`  What to do (${failureCode}): ${advice}`);
    if (failureCode !== JOURNAL_MISMATCH_CODE) return;
    this.#options.print(
      `  stet invocations kill --yes ${id} && stet invocations rerun --yes ${id}`,
    );
  }
}

interface Times {
  readonly tookMs: number;
  readonly inMs: number;
  readonly failures: number;
}

/**
 * Describes an invocation's state in one line. Returns undefined for states not worth printing,
 * since most calls end right after they start.
 */
export function describeInvocationProgress(
  { state, failure, attemptCount }: InvocationProgress,
  { tookMs, inMs, failures }: Times,
): string | undefined {
  const why = failure === undefined ? "" : `: ${oneLine(failure.message)} [${failure.code}]`;
  const again = failures === 0 ? "" : `, after ${failures} failed ${plural(failures, "attempt")}`;
  switch (state) {
    case "completed":
      return failure === undefined
        ? `done in ${formatElapsed(tookMs)}${again}`
        : `FAILED in ${formatElapsed(tookMs)}${again}${why}; not tried again`;
    case "backing-off":
      return failure === undefined
        ? undefined
        : `attempt ${attemptCount} failed${why}; tried again in ${formatElapsed(inMs)}`;
    case "paused":
      return `PAUSED${again}${why}; resume it in the console`;
    case "scheduled":
      return `starts in ${formatElapsed(inMs)}`;
    case "suspended":
      return "waits";
    default:
      return undefined;
  }
}

function oneLine(text: string): string {
  const line = text.slice(0, CHARACTERS_MAX + 1).replaceAll(/\s+/g, " ");
  return line.length > CHARACTERS_MAX ? `${line.slice(0, CHARACTERS_MAX).toWellFormed()}…` : line;
}

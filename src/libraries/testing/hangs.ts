import { COMMAND_TYPES, type InvocationId, NOTIFICATION_TYPES } from "#core/model/index";
import type { RunningNode } from "#node/node";
import type { TrackedInvocation } from "#runtime/invoker/index";
import { createPartitionScanner, type PartitionScanner } from "#runtime/partition/index";
import { decodeJournalRun } from "#runtime/partition-store/index";
import type { Span } from "./api.ts";
import { spanToMs } from "./span.ts";
import { hasPendingWork } from "./stay-awake.ts";

/** The real time after which a silent handler counts as slow, and may be hanging. */
export const SLOW_HANDLER_MS = 2_000;
/**
 * Once all handlers have been silent for this many milliseconds and polls, the waiting handlers are
 * asked to suspend. An earlier request could reach a handler that is just entering a step, and make
 * it miss that step's timeout.
 */
const ASK_AFTER = { ms: 3, looks: 5 };
/** The most callers up the chain that are searched for a timeout. */
const CALLERS_MAX = 20;
/**
 * A handler that reads the clock this often without sending a message is waiting for time to pass.
 */
const READINGS_MAX = 100;

interface Silence {
  readonly id: InvocationId;
  /** The real time that the test has waited for the handler since its last message. */
  silentMs: number;
  looks: number;
  hasTimeout?: boolean;
  /**
   * True if the silent handler has a timeout, and the process had no pending work that could finish
   * the handler's step.
   */
  isStuck?: boolean;
}

/**
 * Distinguishes hanging handlers from working ones, so that test time can advance without the
 * former. Both are silent, so it decides by the real time that the test has waited for them, and by
 * whether the process has any pending work.
 */
export class HangDetector {
  /** The test's `hangsAfter` option. */
  readonly afterMs: number | undefined;
  /**
   * Listeners that are called when a handler keeps reading the clock without sending a message, as
   * in a busy-wait loop that never yields.
   */
  readonly onWatched = new Set<() => void>();
  readonly #note: (text: string) => void;
  #silences = new Map<InvocationId, Silence>();
  #readings = 0;

  constructor(after: Span | undefined, note: (text: string) => void) {
    this.afterMs = after === undefined ? undefined : spanToMs(after);
    this.#note = note;
  }

  noteTraffic(id: InvocationId): void {
    this.#silences.delete(id);
    this.#readings = 0;
  }

  noteReading(): void {
    if (++this.#readings > READINGS_MAX) for (const hear of this.onWatched) hear();
  }

  /**
   * Returns the running invocation that has sent no message for the longest time, but does not
   * count as hanging. When all handlers are silent, asks those that are merely waiting to suspend.
   *
   * @param elapsedMs the real time since the last poll
   */
  async findBusy(node: RunningNode, elapsedMs: number): Promise<Readonly<Silence> | undefined> {
    const before = this.#silences;
    this.#silences = new Map();
    let busy: Silence | undefined;
    let asks = true;
    const unjudged: Silence[] = [];
    for (const attempt of node.invoker.atWork(false)) {
      const id = attempt.invocationId;
      const silence = before.get(id) ?? { id, silentMs: -elapsedMs, looks: 0 };
      silence.silentMs += elapsedMs;
      silence.looks++;
      asks &&= silence.silentMs > ASK_AFTER.ms && silence.looks > ASK_AFTER.looks;
      this.#silences.set(id, silence);
      const hangs = this.#hangs(attempt, silence);
      if (hangs === undefined) unjudged.push(silence);
      if (hangs !== true && silence.silentMs >= (busy?.silentMs ?? 0)) busy = silence;
    }
    if (asks) node.invoker.atWork(true);
    for (const silence of unjudged) await this.#judge(silence, node);
    return busy;
  }

  /** Returns whether a handler hangs, or undefined if it is slow and `#judge` has to decide. */
  #hangs(attempt: TrackedInvocation, silence: Silence): boolean | undefined {
    const { silentMs, hasTimeout, isStuck } = silence;
    if (silentMs <= (this.afterMs ?? SLOW_HANDLER_MS)) return false;
    // A silent attempt in the phase `ready` counts as hanging. It waits for a slot or for an
    // abandoned handler to end, and that happens only if the clock advances.
    if (this.afterMs !== undefined || attempt.status().phase === "ready") return true;
    return hasTimeout === false ? false : isStuck;
  }

  async #judge(silence: Silence, node: RunningNode): Promise<void> {
    const mayEnd = hasPendingWork();
    const isNew = silence.hasTimeout === undefined;
    silence.hasTimeout ??= await hasTimeout(createPartitionScanner(node.partitions), silence.id);
    if (!silence.hasTimeout || (mayEnd && !isNew)) return;
    const description =
      `${silence.id}: it has a timeout, and ` + `has been silent for ${SLOW_HANDLER_MS / 1_000} s`;
    if (mayEnd) {
      this.#note(
        `Time waits for ${description}, but a timer or a connection may still end its step. ` +
          "If it is meant to hang, start the server with `hangsAfter`.",
      );
      return;
    }
    silence.isStuck = true;
    this.#note(
      `Time passes without ${description}. ` +
        "The option `hangsAfter` of the test server changes this wait.",
    );
  }
}

/**
 * Returns whether an invocation or one of its callers has a pending sleep, as `orTimeout` creates.
 */
async function hasTimeout(scanner: PartitionScanner, first: InvocationId): Promise<boolean> {
  let invocationId = first;
  for (let callers = 0; callers <= CALLERS_MAX; callers++) {
    const [row] = await rowsOf(scanner.invocations({ invocationId }));
    if (row === undefined || row.completionResult !== undefined) return false;
    const runs = await rowsOf(scanner.journal({ invocationId }));
    const types = runs.flatMap(decodeJournalRun).map(({ type }) => type);
    const count = (wanted: number): number => types.filter((type) => type === wanted).length;
    if (count(COMMAND_TYPES.sleep) > count(NOTIFICATION_TYPES.sleep)) return true;
    if (row.invokedBy.kind !== "service") return false;
    invocationId = row.invokedBy.invocationId;
  }
  return false;
}

async function rowsOf<T>(pages: AsyncIterable<readonly T[]>): Promise<readonly T[]> {
  const rows: T[] = [];
  for await (const page of pages) rows.push(...page);
  return rows;
}

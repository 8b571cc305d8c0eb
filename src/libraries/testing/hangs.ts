import { COMMAND_TYPES, type InvocationId, NOTIFICATION_TYPES } from "#core/model/index";
import type { RunningNode } from "#node/node";
import type { KnownAttempt } from "#runtime/invoker/index";
import { createScanner, type PartitionScanner } from "#runtime/partition/index";
import { entriesOfRun } from "#runtime/partition-store/index";
import type { Span } from "./api.ts";
import { toMs } from "./span.ts";

/** Real time after which a silent handler is slow, or hangs. */
export const SLOW_MS = 2_000;
/** Callers, one above the other, in which a timeout is looked for. */
const CALLERS_MAX = 20;

interface Silence {
  readonly id: InvocationId;
  /** How long the test has waited for the handler since its last message. */
  silentMs: number;
  hasTimeout?: boolean;
}

/**
 * Tells handlers that hang from those that work. Both are silent, so only the real time that the
 * test has waited for them can tell.
 */
export class Hangs {
  /** What the test has asked for. */
  readonly afterMs: number | undefined;
  readonly #note: (text: string) => void;
  #silences = new Map<InvocationId, Silence>();

  constructor(after: Span | undefined, note: (text: string) => void) {
    this.afterMs = after === undefined ? undefined : toMs(after);
    this.#note = note;
  }

  noteTraffic(id: InvocationId): void {
    this.#silences.delete(id);
  }

  /**
   * Of the invocations that are at work and do not hang, the one that is silent for longest.
   *
   * @param lookMs real time since the last look
   * @param asks asks handlers to suspend if all they do is to wait
   */
  async findBusy(
    node: RunningNode,
    { lookMs, asks }: { readonly lookMs: number; readonly asks: boolean },
  ): Promise<Readonly<Silence> | undefined> {
    const before = this.#silences;
    this.#silences = new Map();
    let busy: Silence | undefined;
    const unjudged: Silence[] = [];
    for (const attempt of node.invoker.atWork(asks)) {
      const id = attempt.invocationId;
      const silence = before.get(id) ?? { id, silentMs: -lookMs };
      silence.silentMs += lookMs;
      this.#silences.set(id, silence);
      const hangs = this.#hangs(attempt, silence);
      if (hangs === undefined) unjudged.push(silence);
      if (hangs !== true && silence.silentMs >= (busy?.silentMs ?? 0)) busy = silence;
    }
    for (const silence of unjudged) await this.#judge(silence, createScanner(node.partitions));
    return busy;
  }

  /** @returns undefined if that depends on whether there is a timeout, which is not known yet */
  #hangs(attempt: KnownAttempt, { silentMs, hasTimeout }: Silence): boolean | undefined {
    if (silentMs <= (this.afterMs ?? SLOW_MS)) return false;
    // One that is ready waits for a slot, or for an abandoned handler, and time frees both.
    if (this.afterMs !== undefined || attempt.status().phase === "ready") return true;
    return hasTimeout;
  }

  async #judge(silence: Silence, scanner: PartitionScanner): Promise<void> {
    silence.hasTimeout = await hasTimeout(scanner, silence.id);
    if (!silence.hasTimeout) return;
    this.#note(
      `Time passes without ${silence.id}: it has a timeout, and has been silent for ` +
        `${SLOW_MS / 1_000} s. The option \`hangsAfter\` of the test server changes this wait.`,
    );
  }
}

/** Whether an invocation or one of its callers has begun a sleep, as `orTimeout` does. */
async function hasTimeout(scanner: PartitionScanner, first: InvocationId): Promise<boolean> {
  let invocationId = first;
  for (let callers = 0; callers <= CALLERS_MAX; callers++) {
    const [row] = await rowsOf(scanner.invocations({ invocationId }));
    if (row === undefined || row.completionResult !== undefined) return false;
    const runs = await rowsOf(scanner.journal({ invocationId }));
    const types = runs.flatMap(entriesOfRun).map(({ type }) => type);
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

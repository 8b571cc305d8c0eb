/** Turns journal entries into steps, by joining each command with its completions. */
import {
  type Failure,
  type InvocationId,
  isInvocationlessService,
  isNotificationType,
  type JournalEntry,
} from "#core/model/index";
import type { StepTarget } from "./commands.ts";
import { decodeEntryDetails, type EntryDetails } from "./describe-entry.ts";
import type { StepKind } from "./step-kinds.ts";

/** The invocation that a step called or attached to. The id is null until it is recorded. */
interface CalledLink {
  readonly id: string | null;
  readonly target: ReturnType<typeof toTargetView> | null;
}

/** Converts a target to the form that API responses use. */
export function toTargetView(target: StepTarget) {
  const { service, key = null, handler = "run", scope = null } = target;
  return { service, key, handler, scope };
}

/** A command together with its result, or a signal. Payloads are views of the journal. */
export interface Step {
  /** Index of the step's entry in the journal. */
  readonly index: number;
  readonly kind: StepKind;
  readonly name: string;
  readonly startMs: number;
  /** The time at which the previous entry was recorded. */
  readonly previousMs: number;
  /** Undefined while there is no result. */
  endMs: number | undefined;
  /** Index of the entry with the result, once there is one. */
  endIndex?: number | undefined;
  input: Uint8Array | undefined;
  result: Uint8Array | undefined;
  failure: Failure | undefined;
  called: CalledLink | undefined;
  /** The time at which a sleep ends or a delayed call starts. */
  readonly untilMs: number | undefined;
}

/** Builds steps from the entries of one journal, which must be added in order. */
export class StepReader {
  readonly #id: InvocationId;
  readonly #open = new Map<number, Step>();
  /** The entry index of each command. */
  readonly #commands: number[] = [];
  #length: number;
  #lastMs = 0;

  /**
   * @param from the journal index of the first entry that will be added. `entryIndexOf` works only
   *   if it is 0.
   */
  constructor(id: InvocationId, from = 0) {
    this.#id = id;
    this.#length = from;
  }

  /** The time at which the last entry was recorded, or 0 before the first. */
  get lastMs(): number {
    return this.#lastMs;
  }

  get length(): number {
    return this.#length;
  }

  /** The steps that still wait for their result. */
  get open(): Iterable<Step> {
    return new Set(this.#open.values());
  }

  /** Returns the step that still waits for this completion. */
  waitingFor(completionId: number): Step | undefined {
    return this.#open.get(completionId);
  }

  /** Returns the entry index of the n-th command, or null if that is not recorded. */
  entryIndexOf(commandIndex: number | undefined): number | null {
    return this.#commands[commandIndex ?? -1] ?? null;
  }

  /** Returns whether any unfinished step is waiting for a completion that `isRecorded` accepts. */
  awaitsAny(isRecorded: (completionId: number, step: Step) => boolean): boolean {
    for (const [id, step] of this.#open) if (isRecorded(id, step)) return true;
    return false;
  }

  /** Reads the next entry. Returns the step that the entry created or changed, if any. */
  add(entry: JournalEntry): Step | undefined {
    const index = this.#length++;
    if (!isNotificationType(entry.type)) this.#commands.push(index);
    const details = decodeEntryDetails(this.#id, entry);
    const { kind, completionIds, name, input, result, failure, untilMs } = details;
    const [startMs, previousMs] = [entry.appendedAtMs, this.#lastMs];
    this.#lastMs = startMs;
    if (kind === "completion") return this.#complete(details, startMs);
    const step: Step = {
      index,
      kind,
      name: kind === "cancel" ? "" : name,
      startMs,
      previousMs,
      endMs: completionIds.length === 0 ? startMs : undefined,
      endIndex: completionIds.length === 0 ? index : undefined,
      input,
      result,
      failure,
      called: calledBy(details),
      untilMs,
    };
    for (const id of completionIds) this.#open.set(id, step);
    return step;
  }

  #complete(
    { completionIds: [id = 0], invocationId, result, failure }: EntryDetails,
    atMs: number,
  ): Step | undefined {
    const step = this.#open.get(id);
    if (step === undefined) return undefined;
    this.#open.delete(id);
    const end = { endMs: atMs, endIndex: this.#length - 1 };
    if (invocationId !== undefined) {
      const target = step.called?.target ?? null;
      if (!isInvocationlessService(target?.service)) step.called = { id: invocationId, target };
      if (step.kind !== "call") Object.assign(step, end);
      return step;
    }
    return Object.assign(step, end, { result, failure });
  }
}

function calledBy({ invocationId, target }: EntryDetails): CalledLink | undefined {
  if (invocationId === undefined && target === undefined) return undefined;
  return { id: invocationId ?? null, target: target === undefined ? null : toTargetView(target) };
}

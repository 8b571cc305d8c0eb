/** Steps of a journal: what a handler asked for, joined with what came of it. */
import {
  type Failure,
  type InvocationId,
  isInvocationless,
  isNotificationType,
  type JournalEntry,
} from "#core/model/index";
import type { StepTarget } from "./commands.ts";
import { describeEntry, type EntryDetails } from "./describe-entry.ts";
import type { StepKind } from "./step-kinds.ts";

/** Whom a step called, or attached to. The id is null until the call is recorded. */
interface CalledLink {
  readonly id: string | null;
  readonly target: ReturnType<typeof targetOf> | null;
}

/** A target as answers have it. */
export function targetOf(target: StepTarget) {
  const { service, key = null, handler = "run", scope = null } = target;
  return { service, key, handler, scope };
}

/** What is known of a step; payloads are views of the journal. */
export interface Step {
  /** Place in the journal. */
  readonly index: number;
  readonly kind: StepKind;
  readonly name: string;
  readonly startMs: number;
  /** When the entry before it was recorded. */
  readonly previousMs: number;
  /** Undefined while there is no result. */
  endMs: number | undefined;
  readonly input: Uint8Array | undefined;
  result: Uint8Array | undefined;
  failure: Failure | undefined;
  called: CalledLink | undefined;
  /** When a sleep ends, or a call that is sent for later begins. */
  readonly untilMs: number | undefined;
}

/** By the first entry, since each look at a journal may give another list of the same entries. */
const readers = new WeakMap<JournalEntry, StepReader>();

/**
 * Steps of a journal in memory, which only grows: what was read before is not read again.
 *
 * @param countMax entries that are read now
 */
export function stepsIn(
  id: InvocationId,
  entries: readonly JournalEntry[],
  countMax = entries.length,
): StepReader {
  const [first] = entries;
  const known = first && readers.get(first);
  const reader = known?.hasBegun(id, entries) ? known : new StepReader(id);
  if (first !== undefined) readers.set(first, reader);
  reader.readOn(entries, countMax);
  return reader;
}

/** Makes steps of the entries of one journal, given in their order. */
export class StepReader {
  readonly #id: InvocationId;
  readonly #open = new Map<number, Step>();
  /** Places of the commands. */
  readonly #commands: number[] = [];
  #length = 0;
  #last: JournalEntry | undefined;

  constructor(id: InvocationId) {
    this.#id = id;
  }

  get length(): number {
    return this.#length;
  }

  /** Steps whose result has not come. */
  get open(): Iterable<Step> {
    return new Set(this.#open.values());
  }

  /** The step of a result that has not come. */
  waitingFor(completionId: number): Step | undefined {
    return this.#open.get(completionId);
  }

  /** Place in the journal of the n-th command; null if it is not recorded. */
  placeOf(commandIndex: number | undefined): number | null {
    return this.#commands[commandIndex ?? -1] ?? null;
  }

  /** True if what it has read is the beginning of this journal. */
  hasBegun(id: InvocationId, entries: readonly JournalEntry[]): boolean {
    return id === this.#id && entries[this.#length - 1] === this.#last;
  }

  /** Reads at most so many further entries of its journal. */
  readOn(entries: readonly JournalEntry[], countMax: number): void {
    const end = Math.min(entries.length, this.#length + countMax);
    while (this.#length < end) this.add(entries[this.#length] as JournalEntry);
  }

  /** Reads the next entry. Answers the step that is new, or has changed; undefined for neither. */
  add(entry: JournalEntry): Step | undefined {
    const index = this.#length++;
    if (!isNotificationType(entry.type)) this.#commands.push(index);
    const details = describeEntry(this.#id, entry);
    const { kind, completionIds, name, input, result, failure, untilMs } = details;
    const [startMs, previousMs] = [entry.appendedAtMs, this.#last?.appendedAtMs ?? 0];
    this.#last = entry;
    if (kind === "completion") return this.#complete(details, startMs);
    const step: Step = {
      index,
      kind,
      name: kind === "cancel" ? "" : name,
      startMs,
      previousMs,
      endMs: completionIds.length === 0 ? startMs : undefined,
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
    if (invocationId !== undefined) {
      const target = step.called?.target ?? null;
      if (!isInvocationless(target?.service)) step.called = { id: invocationId, target };
      if (step.kind !== "call") step.endMs = atMs;
      return step;
    }
    return Object.assign(step, { endMs: atMs, result, failure });
  }
}

function calledBy({ invocationId, target }: EntryDetails): CalledLink | undefined {
  if (invocationId === undefined && target === undefined) return undefined;
  return { id: invocationId ?? null, target: target === undefined ? null : targetOf(target) };
}

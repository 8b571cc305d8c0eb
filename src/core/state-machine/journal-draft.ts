import { assert } from "#base/assert";
import {
  type AttemptFailure,
  COMMAND_TYPES,
  encodeCompletion,
  encodeSignal,
  errorFingerprint,
  type InvocationId,
  type InvocationMetadata,
  isNotificationType,
  type JournalEntry,
  type JournalPosition,
  NOTIFICATION_TYPES,
  type NotificationResult,
  type SignalId,
  type StartedInvocationFields,
} from "#core/model/index";
import type { SleepTimer } from "./command.ts";
import type { JournalEvent } from "./effect.ts";
import { hasWaitsFeature } from "./flow-control/wait-rule.ts";
import { listSleep, type SleepList, unlistSleep } from "./open-sleeps.ts";
import type { NotificationKey } from "./partition-state.ts";
import type { Turn } from "./turn.ts";

/**
 * Once an invocation has this many journal events, errors that repeat the previous one are dropped.
 */
const REPEATS_UP_TO_EVENTS = 1_000;

/**
 * Appends to an invocation's journal while one log record is applied, and tracks the journal's new
 * length and counters.
 */
export class JournalDraft {
  readonly #turn: Turn;
  readonly id: InvocationId;
  /**
   * Token of the running attempt, which receives new notifications. Undefined if none is running.
   */
  readonly #token: number | undefined;
  #length: number;
  #bytes: number | undefined;
  #commandCount: number;
  #outputIndex: number | undefined;
  #eventCount: number;
  #lastEvent: string | undefined;
  #sleepList: SleepList;

  constructor(
    turn: Turn,
    owner: { readonly id: InvocationId; readonly token: number | undefined },
    started: Pick<StartedInvocationFields, "journal">,
  ) {
    this.#turn = turn;
    this.id = owner.id;
    this.#token = owner.token;
    this.#length = started.journal.length;
    this.#bytes = started.journal.bytes;
    this.#commandCount = started.journal.commandCount;
    this.#outputIndex = started.journal.outputIndex;
    this.#eventCount = started.journal.eventCount;
    this.#lastEvent = started.journal.lastEvent;
    this.#sleepList = started.journal;
  }

  /** Returns the journal's current position. */
  position(): JournalPosition {
    return {
      length: this.#length,
      bytes: this.#bytes,
      commandCount: this.#commandCount,
      outputIndex: this.#outputIndex,
      eventCount: this.#eventCount,
      lastEvent: this.#lastEvent,
      sleeps: this.#sleepList.sleeps,
      sleepPageCount: this.#sleepList.sleepPageCount,
    };
  }

  get outputIndex(): number | undefined {
    return this.#outputIndex;
  }

  /** Appends a command of the handler and returns its command index. */
  appendCommand(type: number, body: Uint8Array): number {
    assert(type < 0x8000, "a command has a command's type");
    if (type === COMMAND_TYPES.output) this.#outputIndex = this.#length;
    this.#append({ type, body, appendedAtMs: this.#turn.nowMs });
    this.#lastEvent = undefined;
    return this.#commandCount++;
  }

  /** Notes the timer of a sleep, so that it ends with the invocation. */
  listSleep(timer: SleepTimer): void {
    this.#sleepList = listSleep(this.#turn, this.#sleepList, timer);
  }

  /** True if the journal holds a notification of this id. */
  has(key: NotificationKey): boolean {
    return this.#turn.state.journals.index(this.id).notifications.has(key);
  }

  /**
   * Appends a completion and notifies the running attempt. Drops it if the id is already completed
   * (invariant 4 of the invocation semantics). Returns the entry index, or undefined if dropped.
   */
  appendCompletion(
    type: number,
    completionId: number,
    result: NotificationResult,
    ack: "full" | "short" = "full",
  ): number | undefined {
    if (this.has(completionId)) return undefined;
    const entryIndex = this.#length;
    const body = encodeCompletion(type, completionId, result);
    const entry = { type, body, appendedAtMs: this.#turn.nowMs };
    this.#append(entry);
    if (type === NOTIFICATION_TYPES.sleep)
      this.#sleepList = unlistSleep(this.#turn, this.#sleepList, completionId);
    if (ack === "full") this.#notify(entryIndex, entry);
    else this.#acknowledgeRun(entryIndex, completionId);
    return entryIndex;
  }

  /** Appends a signal and notifies the running attempt. Repeated signals are all kept, in order. */
  appendSignal(signal: SignalId, result: NotificationResult): void {
    const entryIndex = this.#length;
    const body = encodeSignal(signal, result);
    const entry = { type: NOTIFICATION_TYPES.signal, body, appendedAtMs: this.#turn.nowMs };
    this.#append(entry);
    this.#notify(entryIndex, entry);
  }

  /**
   * Appends an event, such as a transient error, to the event list that is stored with the journal.
   */
  appendEvent(event: JournalEvent): void {
    this.#turn.state.journals.appendEvent(this.id, this.#eventCount++, {
      afterJournalEntryIndex: this.#length - 1,
      appendedAtMs: this.#turn.nowMs,
      event,
    });
  }

  /**
   * Appends a TransientError event, unless it repeats the last error since the last command.
   *
   * @param keepsRepeats append repeats too, until there are `REPEATS_UP_TO_EVENTS` events
   */
  appendErrorEvent(cause: AttemptFailure, keepsRepeats: boolean): void {
    const fingerprint = errorFingerprint(cause);
    const isKept = keepsRepeats && this.#eventCount < REPEATS_UP_TO_EVENTS;
    if (fingerprint === this.#lastEvent && !isKept) return;
    this.#lastEvent = fingerprint;
    this.appendEvent({ kind: "transient-error", cause });
  }

  #append(entry: JournalEntry): void {
    this.#turn.state.journals.append(this.id, this.#length, entry);
    this.#length++;
    if (this.#bytes !== undefined) this.#bytes += entry.body.length;
  }

  #notify(entryIndex: number, entry: JournalEntry): void {
    const { id: invocationId } = this;
    const token = this.#token;
    if (token === undefined) return;
    this.#turn.effects.push({ kind: "notify", invocationId, token, entryIndex, entry });
  }

  #acknowledgeRun(entryIndex: number, completionId: number): void {
    const { id: invocationId } = this;
    const token = this.#token;
    if (token === undefined) return;
    this.#turn.effects.push({
      kind: "acknowledge-run",
      invocationId,
      token,
      entryIndex,
      completionId,
    });
  }
}

/**
 * Returns whether a journal that begins now counts its bytes. Partitions learn of format 6 from a
 * rule in their log, so all replicas begin to count at the same record.
 */
export function countsJournalBytes({ state }: Turn): boolean {
  return hasWaitsFeature(state);
}

/** Returns the position of a journal that holds only its Input. */
export function initialJournalPosition({ inputBytes: bytes }: InvocationMetadata): JournalPosition {
  return {
    length: 1,
    bytes,
    commandCount: 1,
    outputIndex: undefined,
    eventCount: 0,
    lastEvent: undefined,
    sleeps: undefined,
    sleepPageCount: undefined,
  };
}

/**
 * Returns the position of a journal after these entries. Without `before`, the journal starts
 * empty.
 */
export function journalPositionAfter(
  turn: Turn,
  entries: readonly JournalEntry[],
  before?: JournalPosition,
): JournalPosition {
  let { length = 0, bytes, commandCount = 0, outputIndex, eventCount = 0 } = before ?? {};
  if (before === undefined && countsJournalBytes(turn)) bytes = 0;
  for (const { type, body } of entries) {
    if (!isNotificationType(type)) commandCount++;
    if (type === COMMAND_TYPES.output) outputIndex = length;
    if (bytes !== undefined) bytes += body.length;
    length++;
  }
  const { sleeps, sleepPageCount } = before ?? {};
  const counts = { length, bytes, commandCount, outputIndex, eventCount };
  return { ...counts, lastEvent: undefined, sleeps, sleepPageCount };
}

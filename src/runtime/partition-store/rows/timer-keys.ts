/** The keys of timers and expiries, which define how each kind of timer is stored. */
import { assert } from "#base/assert";
import { allocateFromSharedChunk } from "#base/shared-bytes";
import { compareBytes, type InvocationId, writeInvocationId } from "#core/model/index";
import type { AnyTimer } from "#core/state-machine/index";
import {
  invocationIdOfKey,
  leadingUint64OfKey,
  readUint32,
  readUint64,
  TABLE_PREFIX_BYTES,
  TABLES,
  writeUint32,
  writeUint64,
} from "../keys.ts";

/**
 * The table in which a timer is stored. Those in `timer` fire at their due time. Those in `expiry`
 * end a retention period, and are handled by the cleaner's next pass.
 */
type TimerTable = "timer" | "expiry";

/** The key parts that distinguish timers of the same kind and time. */
interface Parts {
  /**
   * The id of the invocation, schedule, group or stream that owns the timer. Stored in 24 bytes.
   */
  owner: InvocationId;
  /**
   * A number that distinguishes the owner's timers, such as a sleep's completion id. Stored in 4
   * bytes, after the number of the kind.
   */
  number: number;
  /**
   * Distinguishes runs of invocations with the same id (their incarnation). Stored in 8 bytes, or
   * omitted if 0.
   */
  run: number;
}

interface TimerKind<T> {
  readonly table: TimerTable;
  /** The stored number of the kind. It is never reused within its table. */
  readonly number: number;
  readonly fields: { readonly [Field in Exclude<keyof T, "kind" | "timeMs">]: keyof Parts };
}

const KINDS: {
  readonly [Kind in AnyTimer["kind"]]: TimerKind<AnyTimer & { readonly kind: Kind }>;
} = {
  sleep: {
    table: "timer",
    number: 1,
    fields: { invocationId: "owner", completionId: "number", incarnation: "run" },
  },
  start: { table: "timer", number: 2, fields: { invocationId: "owner" } },
  schedule: { table: "timer", number: 3, fields: { scheduleId: "owner" } },
  group: { table: "timer", number: 4, fields: { groupId: "owner" } },
  stream: { table: "timer", number: 5, fields: { streamId: "owner" } },
  claims: { table: "timer", number: 6, fields: { invocationId: "owner" } },
  completion: { table: "expiry", number: 1, fields: { invocationId: "owner" } },
  journal: { table: "expiry", number: 2, fields: { invocationId: "owner" } },
};

/** Timer kinds, keyed by table number and kind number. */
const kinds = new Map<number, string>(
  Object.entries(KINDS).map(([kind, { table, number }]) => [TABLES[table] * 256 + number, kind]),
);

const NO_PREFIX = new Uint8Array(0);
const OWNER_AT = TABLE_PREFIX_BYTES + 8;
const KIND_AT = OWNER_AT + 24;
const RUN_AT = KIND_AT + 5;

/** For each kind of timer, the names of the fields that hold the parts of its key. */
const FIELD_NAMES = Object.fromEntries(
  Object.entries(KINDS).map(([kind, { fields }]) => [
    kind,
    Object.fromEntries(Object.entries(fields).map(([field, part]) => [part, field])),
  ]),
) as Record<AnyTimer["kind"], { readonly owner: string } & Partial<Record<keyof Parts, string>>>;

function partsOf(timer: AnyTimer): Parts {
  const { owner, number, run } = FIELD_NAMES[timer.kind];
  const fields = timer as unknown as Readonly<Record<string, unknown>>;
  return {
    owner: fields[owner] as InvocationId,
    number: number === undefined ? 0 : (fields[number] as number),
    run: run === undefined ? 0 : (fields[run] as number),
  };
}

/** The table that has the row of a timer. */
export function tableOfTimer(timer: AnyTimer): TimerTable {
  return KINDS[timer.kind].table;
}

/** Returns a string that identifies a timer in memory. */
export function timerName(timer: AnyTimer): string {
  const { owner, number, run } = partsOf(timer);
  return `${timer.timeMs}/${timer.kind}/${owner}/${number}/${run}`;
}

/** Key of a timer's row. */
export function timerKey(prefix: Uint8Array, timer: AnyTimer): Uint8Array {
  const { owner, number, run } = partsOf(timer);
  const key = allocateFromSharedChunk(run === 0 ? RUN_AT : RUN_AT + 8);
  key.set(prefix);
  writeUint64(key, TABLE_PREFIX_BYTES, timer.timeMs);
  writeInvocationId(owner, key, OWNER_AT);
  key[KIND_AT] = KINDS[timer.kind].number;
  writeUint32(key, KIND_AT + 1, number);
  if (run !== 0) writeUint64(key, RUN_AT, run);
  return key;
}

/** Reads the kind of timer from a key. */
export function kindOfTimerKey(key: Uint8Array): AnyTimer["kind"] {
  const kind = kinds.get((key[TABLE_PREFIX_BYTES - 1] as number) * 256 + (key[KIND_AT] as number));
  assert(kind !== undefined, "the kind of a stored timer is known");
  return kind as AnyTimer["kind"];
}

/** Decodes a timer's key. `T` must match the key's table. */
export function readTimerKey<T extends AnyTimer>(key: Uint8Array): T {
  const kind = kindOfTimerKey(key);
  const parts: Parts = {
    owner: invocationIdOfKey(key, OWNER_AT),
    number: readUint32(key, KIND_AT + 1),
    run: key.length === RUN_AT ? 0 : readUint64(key, RUN_AT),
  };
  const fields = Object.entries(KINDS[kind].fields).map(([field, part]) => [field, parts[part]]);
  return { kind, timeMs: leadingUint64OfKey(key), ...Object.fromEntries(fields) } as T;
}

/** Compares timers in the order of their stored keys. */
export function compareTimers(left: AnyTimer, right: AnyTimer): number {
  if (left.timeMs !== right.timeMs) return left.timeMs - right.timeMs;
  return compareBytes(timerKey(NO_PREFIX, left), timerKey(NO_PREFIX, right));
}

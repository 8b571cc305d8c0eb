import { rememberedReplyCodec } from "#core/records/reply-codec";
import {
  type PartitionReply,
  REPLY_RETENTION_MS,
  type RememberedReply,
  type ReplyTable,
} from "#core/state-machine/index";
import { ResidentTable } from "../tables/resident-table.ts";
import { type RowAssertion, rowAssertion } from "../tables/row-assertion.ts";
import { KEYED_BY_NUMBER, type RowLayout, valueFormOfCodec } from "../tables/row-layout.ts";
import type { TableContext } from "../tables/table-registry.ts";
import type { UndoLog } from "../tables/undo-log.ts";

/** The table of remembered replies, keyed by the log index of each request's record. */
const REPLIES: RowLayout<number, RememberedReply> = {
  table: "request",
  ...KEYED_BY_NUMBER,
  ...valueFormOfCodec(rememberedReplyCodec),
};

/**
 * Beyond this many replies, a partition drops the oldest early, and their requests may run twice.
 */
const COUNT_MAX = 4_096;
/** Each new reply removes up to this many old ones, so the table shrinks in bounded steps. */
const FORGOTTEN_PER_RECORD_MAX = 2;
/** The forgotten entries at the start of `#indexes` are cut off once there are this many. */
const TRIM_COUNT = 1_024;

/** Remembered replies to requests that must not take effect twice. All are in memory. */
export class RememberedReplyRows implements ReplyTable {
  readonly #rows: ResidentTable<number, RememberedReply>;
  readonly #undo: UndoLog;
  readonly #assert: RowAssertion;
  readonly #indexById = new Map<string, number>();
  /**
   * The log indexes of the remembered replies, ascending. Those before `#first` are already
   * forgotten.
   */
  #indexes: number[] = [];
  #first = 0;

  constructor(context: TableContext) {
    const index = (logIndex: number, { deduplicationId }: RememberedReply) =>
      this.#append(logIndex, deduplicationId);
    this.#rows = context.tables.add(new ResidentTable(REPLIES, context, { onLoaded: index }));
    this.#undo = context.undo;
    this.#assert = rowAssertion(context.partitionId, "request");
  }

  find(deduplicationId: string): PartitionReply | undefined {
    const logIndex = this.#indexById.get(deduplicationId);
    return logIndex === undefined ? undefined : this.#rows.get(logIndex)?.reply;
  }

  add(logIndex: number, remembered: RememberedReply): void {
    if (this.#first >= TRIM_COUNT) {
      this.#indexes = this.#indexes.slice(this.#first);
      this.#first = 0;
    }
    const { deduplicationId: id, timeMs } = remembered;
    this.#rows.set(logIndex, remembered);
    this.#append(logIndex, id);
    this.#undo.push(() => {
      this.#indexes.pop();
      this.#indexById.delete(id);
    });
    for (let i = 0; i < FORGOTTEN_PER_RECORD_MAX; i++) this.#forgetOldest(timeMs);
  }

  #append(logIndex: number, deduplicationId: string): void {
    const isAscending = logIndex > (this.#indexes.at(-1) ?? -1);
    this.#assert(isAscending, "answers are kept in the order of their records", logIndex);
    const isFirst = !this.#indexById.has(deduplicationId);
    this.#assert(isFirst, "a request is answered by one record", deduplicationId);
    this.#indexById.set(deduplicationId, logIndex);
    this.#indexes.push(logIndex);
  }

  #forgetOldest(nowMs: number): void {
    const logIndex = this.#indexes[this.#first];
    const oldest = logIndex === undefined ? undefined : this.#rows.get(logIndex);
    if (logIndex === undefined || oldest === undefined) return;
    const isOld = oldest.timeMs + REPLY_RETENTION_MS < nowMs;
    if (!isOld && this.#indexes.length - this.#first <= COUNT_MAX) return;
    const { deduplicationId: id } = oldest;
    this.#rows.set(logIndex, undefined);
    this.#indexById.delete(id);
    this.#first++;
    this.#undo.push(() => {
      this.#first--;
      this.#indexById.set(id, logIndex);
    });
  }
}

import type { InvocationId } from "#core/model/index";
import { endedRequestsCodec, type StoredEndedRequests } from "#core/records/reply-codec";
import {
  type EndedRequest,
  type EndedRequestTable,
  REPLY_RETENTION_MS,
} from "#core/state-machine/index";
import type { KeyValueReader, WriteBatch } from "#engine";
import {
  KEYED_BY_NUMBER,
  prefixOfLayout,
  type RowLayout,
  readEncodedRows,
  valueFormOfCodec,
} from "../tables/row-layout.ts";
import type { StoredTable, TableContext } from "../tables/table-registry.ts";
import type { UndoLog } from "../tables/undo-log.ts";

const ENDS: RowLayout<number, StoredEndedRequests> = {
  table: "ends",
  ...KEYED_BY_NUMBER,
  ...valueFormOfCodec(endedRequestsCodec),
};

/**
 * The number of ended requests that are stored together in one row, which spreads the cost of
 * writing it.
 */
const ROW_LENGTH = 32;
/**
 * The most rows of ended requests that a partition remembers. Beyond it, the oldest are dropped
 * early, so a retry of their requests may run again.
 */
const ROWS_MAX = 256;
/** Each new row removes up to this many old ones, so the table shrinks in bounded steps. */
const FORGOTTEN_PER_ROW_MAX = 2;

/** One stored row of ended requests. Requests are appended to it until it has `ROW_LENGTH`. */
interface Row {
  timeMs: number;
  readonly requests: EndedRequest[];
}

/**
 * Remembers requests whose invocations have ended and were not retained, so that retries are
 * detected. The whole table is in memory, in the order in which the invocations ended. Rows are
 * numbered without gaps, and the last row is never removed, so that all replicas continue with the
 * same number.
 */
export class EndedRequests implements EndedRequestTable, StoredTable {
  readonly #partitionId: number;
  readonly #prefix: Uint8Array;
  readonly #undo: UndoLog;
  readonly #rows = new Map<number, Row>();
  readonly #rowByName = new Map<string, number>();
  readonly #dirty = new Set<number>();
  #first = 1;
  #last = 0;

  constructor({ partitionId, undo, tables }: TableContext) {
    this.#partitionId = partitionId;
    this.#prefix = prefixOfLayout(ENDS, partitionId);
    this.#undo = undo;
    tables.add(this);
  }

  async load(reader: KeyValueReader): Promise<void> {
    for await (const { key, value } of readEncodedRows(reader, ENDS, this.#partitionId)) {
      this.#loadRow(ENDS.readKey(key), ENDS.decode(value));
    }
  }

  #loadRow(number: number, { timeMs, requests }: StoredEndedRequests): void {
    this.#rows.set(number, { timeMs, requests: [...requests] });
    if (this.#last === 0) this.#first = number;
    this.#last = number;
    for (const request of requests) this.#rowByName.set(nameOf(request), number);
  }

  find(invocationId: InvocationId, submission: string): EndedRequest | undefined {
    const number = this.#rowByName.get(nameOf({ invocationId, submission }));
    if (number === undefined) return undefined;
    return this.#rows
      .get(number)
      ?.requests.findLast(
        (request) => request.invocationId === invocationId && request.submission === submission,
      );
  }

  add(request: EndedRequest, timeMs: number): void {
    let row = this.#rows.get(this.#last);
    if (row === undefined || row.requests.length >= ROW_LENGTH) row = this.#startRow(timeMs);
    const name = nameOf(request);
    const { timeMs: timeBefore, requests } = row;
    const numberBefore = this.#rowByName.get(name);
    row.timeMs = timeMs;
    requests.push(request);
    this.#rowByName.set(name, this.#last);
    this.#dirty.add(this.#last);
    this.#undo.push(() => {
      row.timeMs = timeBefore;
      requests.pop();
      if (numberBefore === undefined) this.#rowByName.delete(name);
      else this.#rowByName.set(name, numberBefore);
    });
  }

  collect(batch: WriteBatch): void {
    for (const number of this.#dirty) {
      const row = this.#rows.get(number);
      if (row === undefined) batch.delete(ENDS.key(this.#prefix, number));
      else batch.put(ENDS.key(this.#prefix, number), ENDS.encode(row));
    }
    this.#dirty.clear();
  }

  #startRow(timeMs: number): Row {
    const number = ++this.#last;
    const row: Row = { timeMs, requests: [] };
    this.#rows.set(number, row);
    this.#undo.push(() => {
      this.#rows.delete(number);
      this.#last--;
    });
    for (let i = 0; i < FORGOTTEN_PER_ROW_MAX; i++) this.#forgetOldest(timeMs);
    return row;
  }

  #forgetOldest(nowMs: number): void {
    const number = this.#first;
    const oldest = this.#rows.get(number);
    if (oldest === undefined || number === this.#last) return;
    const isOld = oldest.timeMs + REPLY_RETENTION_MS < nowMs;
    if (!isOld && this.#rows.size <= ROWS_MAX) return;
    const names = oldest.requests
      .map(nameOf)
      .filter((name) => this.#rowByName.get(name) === number);
    for (const name of names) this.#rowByName.delete(name);
    this.#rows.delete(number);
    this.#dirty.add(number);
    this.#first++;
    this.#undo.push(() => {
      this.#first--;
      this.#rows.set(number, oldest);
      for (const name of names) this.#rowByName.set(name, number);
    });
  }
}

/**
 * Returns the lookup key of a request: its invocation id, followed by its submission id if it has
 * one.
 */
function nameOf({ invocationId, submission }: Omit<EndedRequest, "failure">): string {
  return submission === "" ? invocationId : `${invocationId} ${submission}`;
}

/** Packs invocation changes into buffers for another thread, with rows in their stored encoding. */

export interface RowChange {
  /**
   * The kind of change:
   * - `new`: the row did not exist before.
   * - `written`: the row replaces an earlier row.
   * - `removed`: the row was deleted.
   * - `found`: a scan read the row, so any other change reported for it is newer.
   * - `reset`: all rows reported earlier for the partition are invalid.
   * - `reached`: all changes up to a log index have been reported.
   */
  readonly kind: (typeof KINDS)[number];
  readonly partitionId: number;
  /** The 24 bytes of the invocation's id; empty for `reset` and `reached`. */
  readonly id: Uint8Array;
  /**
   * The invocation's creation time in the row that this change replaces, or 0 if unknown. A change
   * of kind `reached` carries its log index here instead.
   */
  readonly beforeMs: number;
  /** The `AWAIT_KIND_BITS` flags that say what the invocation waits for in its journal. */
  readonly awaits: number;
  /**
   * The invocation's status in the format of `index-rows.ts`; empty if there is none. In a
   * `reached` change, the id of the process session that wrote the store.
   */
  readonly status: Uint8Array;
  /** The invoker's encoded status; empty if it has none. */
  readonly attempt: Uint8Array;
}

const KINDS = ["new", "written", "removed", "found", "reset", "reached"] as const;
const ID_BYTES = 24;
const ID_END = 3 + ID_BYTES;
/** Header: kind, partition, id, `beforeMs`, lengths of status and attempt, `awaits`. */
const HEAD_BYTES = 1 + 2 + ID_BYTES + 8 + 4 + 4 + 1;
const INITIAL_BYTES = 64 * 1024;
const PREDICTED_BYTES_MAX = 1024 * 1024;
const EMPTY = new Uint8Array(0);

/** Collects changes, and hands them over in buffers that can be sent without a copy. */
export class RowChangeWriter {
  #bytes = EMPTY;
  #view = new DataView(EMPTY.buffer);
  #length = 0;
  /** The size of the next buffer. Under steady load, each batch then needs one allocation. */
  #nextBytes = INITIAL_BYTES;

  /** Number of buffered bytes that `take` would return. */
  get length(): number {
    return this.#length;
  }

  add({ kind, partitionId, id, beforeMs, awaits, status, attempt }: RowChange): void {
    const start = this.#reserve(HEAD_BYTES + status.length + attempt.length);
    const view = this.#view;
    view.setUint8(start, KINDS.indexOf(kind));
    view.setUint16(start + 1, partitionId);
    this.#bytes.set(id, start + 3);
    const at = start + ID_END;
    view.setFloat64(at, beforeMs);
    view.setUint32(at + 8, status.length);
    view.setUint32(at + 12, attempt.length);
    view.setUint8(at + 16, awaits);
    this.#bytes.set(status, at + 17);
    this.#bytes.set(attempt, at + 17 + status.length);
  }

  /** Returns the changes added since the last call. The caller owns the memory. */
  take(): Uint8Array<ArrayBuffer> {
    const bytes = this.#bytes.subarray(0, this.#length);
    this.#nextBytes = Math.min(this.#length, PREDICTED_BYTES_MAX) + INITIAL_BYTES;
    this.#bytes = EMPTY;
    this.#length = 0;
    return bytes;
  }

  #reserve(count: number): number {
    const start = this.#length;
    this.#length += count;
    if (this.#length > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(this.#nextBytes, this.#length, this.#bytes.length * 2));
      grown.set(this.#bytes.subarray(0, start));
      this.#bytes = grown;
      this.#view = new DataView(grown.buffer);
    }
    return start;
  }
}

/**
 * A change that is read in place from its buffer. Tens of thousands may be pending, and three
 * arrays for each would burden the garbage collector, so the getters create views on demand.
 */
export class BufferedRowChange implements RowChange {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #start: number;

  constructor(bytes: Uint8Array, view: DataView, start: number) {
    this.#bytes = bytes;
    this.#view = view;
    this.#start = start;
  }

  get kind(): RowChange["kind"] {
    return KINDS[this.#view.getUint8(this.#start)] ?? "reset";
  }

  get partitionId(): number {
    return this.#view.getUint16(this.#start + 1);
  }

  get id(): Uint8Array {
    return this.#bytes.subarray(this.#start + 3, this.#start + ID_END);
  }

  /** A hash of the id in 30 bits, which V8 stores without an allocation. */
  get idHash(): number {
    let hash = 0;
    for (let at = 3; at < ID_END; at += 4) {
      hash = Math.imul(hash ^ (hash >>> 15) ^ this.#view.getInt32(this.#start + at), 0x9e3779b1);
    }
    return hash >>> 2;
  }

  /** True if both have the same partition and id. */
  isOfSameRow(other: BufferedRowChange): boolean {
    for (let at = 1; at < ID_END; at++) {
      if (this.#bytes[this.#start + at] !== other.#bytes[other.#start + at]) return false;
    }
    return true;
  }

  get beforeMs(): number {
    return this.#view.getFloat64(this.#start + ID_END);
  }

  get awaits(): number {
    return this.#view.getUint8(this.#start + ID_END + 16);
  }

  get status(): Uint8Array {
    return this.#bytes.subarray(this.#start + HEAD_BYTES, this.#statusEnd);
  }

  get attempt(): Uint8Array {
    const start = this.#statusEnd;
    return start === this.end ? EMPTY : this.#bytes.subarray(start, this.end);
  }

  /** Offset at which the next change begins. */
  get end(): number {
    return this.#statusEnd + this.#view.getUint32(this.#start + ID_END + 12);
  }

  get #statusEnd(): number {
    return this.#start + HEAD_BYTES + this.#view.getUint32(this.#start + ID_END + 8);
  }
}

/** Calls back for each change in a buffer. */
export function forEachRowChange(
  bytes: Uint8Array,
  onChange: (change: BufferedRowChange) => void,
): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  // Views of a Node.js Buffer are slower to make than those of a plain array.
  const plain = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let start = 0; start < bytes.length;) {
    const change = new BufferedRowChange(plain, view, start);
    onChange(change);
    start = change.end;
  }
}

/** Splits a buffer at change boundaries into views of about the given size. */
export function splitRowChanges(bytes: Uint8Array, pieceBytes: number): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  let start = 0;
  forEachRowChange(bytes, ({ end }) => {
    if (end - start < pieceBytes && end < bytes.length) return;
    pieces.push(bytes.subarray(start, end));
    start = end;
  });
  return pieces;
}

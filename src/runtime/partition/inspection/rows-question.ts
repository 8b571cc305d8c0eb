/** Pages of rows from the engine of a leader: introspection reads all its tables in this way. */
import { bool, bytes, field, message, repeated, uint } from "#base/wire-codec";
import { ServerError } from "#core/errors/index";
import type { KeyRange, KeyValueReader, KeyValueRow } from "#engine";
import { partitionRange } from "#runtime/partition-store/index";
import type { Asked, LeaderQuestion } from "./leader-question.ts";

/** Asks for rows of a range. */
export interface RowsRequest extends Asked, KeyRange {
  readonly rowsMax: number;
  /**
   * Node that read the page before, and wrote what was applied by then; 0 for the first page. Any
   * other node does so before it reads.
   */
  readonly flushedNode: number;
}

/** Rows in key order. */
export interface RowsPage {
  readonly rows: readonly KeyValueRow[];
  /** Nothing follows in the range. */
  readonly isLast: boolean;
  /** Node that read them. */
  readonly node: number;
}

/** Bytes of a page of rows after which it ends; one row may be larger. */
const PAGE_BYTES = 256 * 1024;
/** Rows read at a time, so that few large ones are read in vain. */
const READ_ROWS = 32;

export const ROWS: LeaderQuestion<RowsRequest, RowsPage> = {
  service: "partition.rows",
  request: message<RowsRequest>({
    partitionId: field(1, uint),
    start: field(2, bytes),
    end: field(3, bytes),
    rowsMax: field(4, uint),
    flushedNode: field(5, uint),
  }),
  answer: message<RowsPage>({
    rows: repeated(1, message<KeyValueRow>({ key: field(1, bytes), value: field(2, bytes) })),
    isLast: field(2, bool),
    node: field(3, uint),
  }),
  async find(request, { node, processor }) {
    const { reader } = processor.store;
    assertWithin(request);
    if (request.flushedNode !== node.nodeId) await node.flush();
    return readRows(request, reader, node.nodeId);
  },
};

async function readRows(
  { start: first, end, rowsMax }: RowsRequest,
  reader: KeyValueReader,
  node: number,
): Promise<RowsPage> {
  const rows: KeyValueRow[] = [];
  let bytesRead = 0;
  let start = first;
  while (rows.length < rowsMax && bytesRead < PAGE_BYTES) {
    const limit = Math.min(READ_ROWS, rowsMax - rows.length);
    const read = await reader.scan({ start, end }, { limit });
    for (const row of read) {
      if (bytesRead >= PAGE_BYTES) return { rows, isLast: false, node };
      rows.push(row);
      bytesRead += row.key.length + row.value.length;
    }
    const last = read.at(-1);
    if (last === undefined || read.length < limit) return { rows, isLast: true, node };
    start = new Uint8Array([...last.key, 0]);
  }
  return { rows, isLast: false, node };
}

/** A caller reads rows of the partition that it names, and no others. */
function assertWithin({ partitionId, start, end }: RowsRequest): void {
  const range = partitionRange(partitionId);
  const isWithin =
    Buffer.compare(start, range.start) >= 0 &&
    end.length > 0 &&
    Buffer.compare(end, range.end) <= 0;
  if (isWithin) return;
  throw new ServerError("INVALID_ARGUMENT", "The rows belong to another partition", {
    details: { field: "range", expected: `rows of partition ${partitionId}` },
  });
}

/** Reads pages of raw rows from a leader's engine. Introspection reads all tables this way. */
import { bool, bytes, field, message, repeated, uint } from "#base/wire-codec";
import { ServerError } from "#core/errors/index";
import type { KeyRange, KeyValueReader, KeyValueRow } from "#engine";
import { partitionRange } from "#runtime/partition-store/index";
import type { LeaderQuery, PartitionQueryRequest } from "./leader-query.ts";

type Row = Pick<KeyValueRow, "key" | "value">;

/** A request for the rows in a key range. */
export interface RowsRequest extends PartitionQueryRequest, KeyRange {
  readonly rowsMax: number;
  /**
   * The node that served the previous page, and has therefore flushed; 0 for the first page. Any
   * other node flushes before it reads.
   */
  readonly flushedNode: number;
}

/** Rows in key order. */
export interface RowsPage {
  readonly rows: readonly Row[];
  /** True if the range has no more rows. */
  readonly isLast: boolean;
  /** Id of the node that read the rows. */
  readonly node: number;
}

/** A page ends once it reaches this many bytes. A single row may be larger. */
const PAGE_BYTES = 256 * 1024;
/** Rows per engine read. Kept small, so that few large rows are read past the end of a page. */
const READ_ROWS = 32;

export const ROWS_QUERY: LeaderQuery<RowsRequest, RowsPage> = {
  service: "partition.rows",
  request: message<RowsRequest>({
    partitionId: field(1, uint),
    start: field(2, bytes),
    end: field(3, bytes),
    rowsMax: field(4, uint),
    flushedNode: field(5, uint),
  }),
  answer: message<RowsPage>({
    rows: repeated(1, message<Row>({ key: field(1, bytes), value: field(2, bytes) })),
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

/** Throws unless the range lies within the partition that the request names. */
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

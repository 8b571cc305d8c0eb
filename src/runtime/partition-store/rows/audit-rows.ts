import { auditSegmentCodec, auditSenderStateCodec } from "#core/records/audit-codec";
import type { AuditSegment, AuditSenderState, AuditTable } from "#core/state-machine/index";
import { sequenceKey, TABLES, tablePrefix, textKey } from "../keys.ts";
import { ResidentTable } from "../tables/resident-table.ts";
import { rowAssertion } from "../tables/row-assertion.ts";
import { KEYED_BY_NUMBER, type RowLayout, valueFormOfCodec } from "../tables/row-layout.ts";
import type { TableContext } from "../tables/table-registry.ts";
import type { UndoLog } from "../tables/undo-log.ts";
import { WriteOnlyTable } from "../tables/write-only-table.ts";

/** The table of audit log segments, keyed by the number of each segment's first entry. */
export const AUDIT_SEGMENT_LAYOUT: RowLayout<number, AuditSegment> = {
  table: "auditSegment",
  ...KEYED_BY_NUMBER,
  ...valueFormOfCodec(auditSegmentCodec),
};

/** The table with the state of each node that sends audit entries, keyed by node id. */
const AUDIT_SOURCES: RowLayout<number, AuditSenderState> = {
  table: "auditSource",
  ...KEYED_BY_NUMBER,
  ...valueFormOfCodec(auditSenderStateCodec),
};

/**
 * The audit log of a partition. Its entries are write-only here. The state needed to append stays
 * in memory: the bounds of each segment, and the state of each node that sends entries.
 */
export class AuditRows implements AuditTable {
  readonly #entries: WriteOnlyTable;
  readonly #entryPrefix: Uint8Array;
  readonly #segments: ResidentTable<number, AuditSegment>;
  readonly #sources: ResidentTable<number, AuditSenderState>;
  readonly #undo: UndoLog;
  /** The number of the first entry in the newest segment. */
  #newest = 0;

  constructor(context: TableContext) {
    const { partitionId, undo, tables } = context;
    const noteNewest = (first: number) => {
      this.#newest = Math.max(this.#newest, first);
    };
    this.#entryPrefix = tablePrefix(partitionId, TABLES.auditEntry);
    this.#undo = undo;
    this.#entries = tables.add(new WriteOnlyTable(undo, rowAssertion(partitionId, "auditEntry")));
    this.#segments = tables.add(
      new ResidentTable(AUDIT_SEGMENT_LAYOUT, context, { onLoaded: noteNewest }),
    );
    this.#sources = tables.add(new ResidentTable(AUDIT_SOURCES, context));
  }

  segments(): readonly AuditSegment[] {
    return [...this.#segments.rows.values()].sort((left, right) => left.first - right.first);
  }

  newestSegment(): AuditSegment | undefined {
    return this.#segments.get(this.#newest);
  }

  putSegment(segment: AuditSegment): void {
    this.#segments.set(segment.first, segment);
    const before = this.#newest;
    if (segment.first <= before) return;
    this.#newest = segment.first;
    this.#undo.push(() => {
      this.#newest = before;
    });
  }

  dropSegment({ first, last }: AuditSegment): void {
    const prefix = this.#entryPrefix;
    const range = { start: sequenceKey(prefix, first), end: sequenceKey(prefix, last + 1) };
    this.#entries.removeRange(range, (name) => Number(name) >= first && Number(name) <= last);
    this.#segments.set(first, undefined);
  }

  addEntry(number: number, line: string): void {
    const key = () => sequenceKey(this.#entryPrefix, number);
    this.#entries.add(`${number}`, key, () => textKey(line));
  }

  source(nodeId: number): AuditSenderState | undefined {
    return this.#sources.get(nodeId);
  }

  sources(): readonly AuditSenderState[] {
    return [...this.#sources.rows.values()].sort((left, right) => left.nodeId - right.nodeId);
  }

  putSource(source: AuditSenderState): void {
    this.#sources.set(source.nodeId, source);
  }
}

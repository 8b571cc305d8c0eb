import { decode, encodeShared } from "#base/wire-codec";
import { auditSegmentCodec, auditSourceCodec } from "#core/records/audit-codec";
import type { AuditSegment, AuditSource, AuditTable } from "#core/state-machine/index";
import type { KeyValueEngine, WriteBatch } from "#engine";
import { prefixEnd, sequenceKey, TABLES, tablePrefix, textKey, timeOfKey } from "./keys.ts";
import { ResidentTable } from "./resident-table.ts";
import { rowAssertion } from "./row-assertion.ts";
import type { UndoLog } from "./undo-log.ts";
import { WriteOnlyTable } from "./write-only-table.ts";

/**
 * The audit log of a partition. Its entries are only written; what the next one needs is in memory:
 * where each segment begins and ends, and what is known of the nodes that send entries.
 */
export class AuditRows implements AuditTable {
  readonly entries: WriteOnlyTable;
  readonly #partitionId: number;
  readonly #segments: ResidentTable<number, AuditSegment>;
  readonly #sources: ResidentTable<number, AuditSource>;
  readonly #undo: UndoLog;
  /** First entry of the newest segment. */
  #newest = 0;

  constructor(partitionId: number, undo: UndoLog) {
    this.#partitionId = partitionId;
    this.#undo = undo;
    this.entries = new WriteOnlyTable(undo, rowAssertion(partitionId, "auditEntry"));
    this.#segments = new ResidentTable(undo);
    this.#sources = new ResidentTable(undo);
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
    const prefix = this.#prefix(TABLES.auditEntry);
    const range = { start: sequenceKey(prefix, first), end: sequenceKey(prefix, last + 1) };
    this.entries.removeRange(range, (name) => Number(name) >= first && Number(name) <= last);
    this.#segments.set(first, undefined);
  }

  addEntry(number: number, line: string): void {
    const key = () => sequenceKey(this.#prefix(TABLES.auditEntry), number);
    this.entries.add(`${number}`, key, () => textKey(line));
  }

  source(nodeId: number): AuditSource | undefined {
    return this.#sources.get(nodeId);
  }

  sources(): readonly AuditSource[] {
    return [...this.#sources.rows.values()].sort((left, right) => left.nodeId - right.nodeId);
  }

  putSource(source: AuditSource): void {
    this.#sources.set(source.nodeId, source);
  }

  collect(batch: WriteBatch): void {
    const segments = this.#prefix(TABLES.auditSegment);
    this.#segments.collect(batch, {
      key: (first) => sequenceKey(segments, first),
      encode: (segment) => encodeShared(auditSegmentCodec, segment),
    });
    const sources = this.#prefix(TABLES.auditSource);
    this.#sources.collect(batch, {
      key: (nodeId) => sequenceKey(sources, nodeId),
      encode: (source) => encodeShared(auditSourceCodec, source),
    });
  }

  async load(engine: KeyValueEngine): Promise<void> {
    const rows = (table: number) => {
      const start = this.#prefix(table);
      return engine.iterate({ start, end: prefixEnd(start) });
    };
    for await (const { key, value } of rows(TABLES.auditSegment)) {
      const first = timeOfKey(key);
      this.#segments.loadRow(first, decode(auditSegmentCodec, value));
      this.#newest = Math.max(this.#newest, first);
    }
    for await (const { key, value } of rows(TABLES.auditSource)) {
      this.#sources.loadRow(timeOfKey(key), decode(auditSourceCodec, value));
    }
  }

  #prefix(table: number): Uint8Array {
    return tablePrefix(this.#partitionId, table);
  }
}

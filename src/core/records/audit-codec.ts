/**
 * Stored form of the audit log, except its entries, which are text. Field numbers are never reused.
 */
import { type Codec, field, message, optional, repeated, string, uint } from "#base/wire-codec";
import type {
  AuditBatch,
  AuditBatchId,
  AuditEntry,
  AuditSegment,
  AuditSenderState,
  BegunAuditedChange,
  UnfinishedAuditedChange,
} from "#core/state-machine/index";

const position = { nodeId: field(1, uint), run: field(2, string), batch: field(3, uint) };

const begunCodec: Codec<BegunAuditedChange> = message<BegunAuditedChange>({
  id: field(1, uint),
  text: field(2, string),
});

const entryCodec: Codec<AuditEntry> = message<AuditEntry>({
  begunId: optional(1, uint),
  text: field(2, string),
});

/** The fields of an audit batch, used in log records and in requests between nodes. */
export const auditBatchFields = {
  source: field(1, message<AuditBatchId>(position)),
  begun: repeated(2, begunCodec),
  entries: repeated(3, entryCodec),
  keepFromMs: field(4, uint),
  bytesMax: field(5, uint),
} satisfies Record<keyof AuditBatch, unknown>;

export const auditSenderStateCodec: Codec<AuditSenderState> = message<AuditSenderState>({
  ...position,
  runsBefore: repeated(4, string),
  begun: repeated(
    5,
    message<UnfinishedAuditedChange>({
      id: field(1, uint),
      text: field(2, string),
      sinceMs: field(3, uint),
    }),
  ),
});

export const auditSegmentCodec: Codec<AuditSegment> = message<AuditSegment>({
  first: field(1, uint),
  previous: field(2, string),
  last: field(3, uint),
  hash: field(4, string),
  bytes: field(5, uint),
  startMs: field(6, uint),
  endMs: field(7, uint),
});

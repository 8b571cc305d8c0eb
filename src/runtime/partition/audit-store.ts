import type { AuditBatch, AuditSegment } from "#core/state-machine/index";
import type { PartitionHost } from "./partition-host.ts";

/** The partition that owns this key stores the cluster's audit log. */
const AUDIT_KEY = 0n;

/** Access to the cluster's audit log, whichever node leads its partition. */
export interface AuditStore {
  /** Appends entries. Rejects if the partition cannot accept them now. */
  append(batch: AuditBatch): Promise<void>;
  /**
   * Returns true if this node leads the partition and the log needs maintenance even without new
   * entries: the oldest segment ended before `keepFromMs`, or an audited change has not finished.
   */
  needsMaintenance(keepFromMs: number): boolean;
  /** Returns the segments of the log, oldest first. */
  segments(): Promise<readonly AuditSegment[]>;
  /** Yields the stored entries after entry number `after`, oldest first. */
  lines(after: number): AsyncIterable<string>;
}

export function openAuditStore(host: PartitionHost): AuditStore {
  const partitionId = host.partitionOfKey(AUDIT_KEY);
  const tables = async () => {
    await host.flush();
    return host.view(partitionId).tables;
  };
  return {
    async append(batch) {
      await host.requestByPartitionKey(AUDIT_KEY, { kind: "append-audit", ...batch });
    },
    needsMaintenance(keepFromMs) {
      const processor = host.processor(partitionId);
      if (processor?.isLeader !== true) return false;
      const { audit } = processor.store;
      const [oldest] = audit.segments();
      const isOld = oldest !== undefined && oldest.bytes > 0 && oldest.endMs < keepFromMs;
      return isOld || audit.sources().some(({ begun }) => begun.length > 0);
    },
    segments: async () => (await tables()).auditSegments(),
    async *lines(after) {
      yield* (await tables()).audit(after);
    },
  };
}

import type { AuditBatch, AuditSegment } from "#core/state-machine/index";
import type { PartitionHost } from "./partition-host.ts";

/** The partition with this key has the audit log of the cluster. */
const AUDIT_KEY = 0n;

/** The audit log of the cluster, wherever its partition is led. */
export interface AuditStore {
  /** Adds entries; rejects if the partition takes none now. */
  append(batch: AuditBatch): Promise<void>;
  /**
   * True if this node leads the partition, and something is to be done there without new entries:
   * some are from before a time, or a change has not ended.
   */
  needsCare(keepFromMs: number): boolean;
  /** The parts of the log, oldest first. */
  segments(): Promise<readonly AuditSegment[]>;
  /** Entries as they are stored, oldest first, from behind the one with this number. */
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
    needsCare(keepFromMs) {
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

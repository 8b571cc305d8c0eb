import type { ArchiveStatus } from "#core/api-types/backups";
import type { BackupNodeContext } from "./backup-host.ts";
import { ARCHIVE_WAIT_MS_MAX } from "./log-archiver.ts";

interface WaitingMove {
  readonly change: string;
  /**
   * The log index that the archive must reach before the replica may be removed. The remaining
   * replicas have all log records after this index.
   */
  readonly index: number;
  readonly untilMs: number;
}

/**
 * Delays the removal of a replica from its partition until the archive has the records that new
 * replicas lack.
 */
export class ReplicaMoveGate {
  /** The index up to which each partition's log is archived, as the controller last reported. */
  archived: readonly number[] = [];
  readonly #host: Pick<BackupNodeContext, "clock" | "partitions">;
  /** The replica moves that wait for the log archive, by partition. */
  readonly #moves = new Map<number, WaitingMove>();

  constructor(host: Pick<BackupNodeContext, "clock" | "partitions">) {
    this.#host = host;
  }

  /**
   * True if the partition's replica may be removed now: the log archive has caught up, or the wait
   * has timed out. The timeout keeps a stalled archive from delaying the repair of a cluster.
   */
  isOpen(partitionId: number, change: string, archive: ArchiveStatus | undefined): boolean {
    const { clock, partitions } = this.#host;
    if (this.#moves.get(partitionId)?.change !== change) {
      const index = partitions.processor(partitionId)?.log.appliedIndex ?? 0;
      this.#moves.set(partitionId, {
        change,
        index,
        untilMs: clock.monotonicMs() + ARCHIVE_WAIT_MS_MAX,
      });
    }
    const isStuck = clock.nowMs() - Date.parse(archive?.waitingSince ?? "") > ARCHIVE_WAIT_MS_MAX;
    return isStuck || !this.waitsFor(partitionId);
  }

  waitsFor(partitionId: number): boolean {
    const move = this.#moves.get(partitionId);
    if (move === undefined || this.#host.clock.monotonicMs() > move.untilMs) return false;
    return (this.archived[partitionId] ?? 0) < move.index;
  }
}

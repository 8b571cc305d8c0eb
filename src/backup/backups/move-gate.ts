import type { ArchiveStatus } from "#core/api-types/backups";
import type { BackupHost } from "./backup-host.ts";
import { PATIENCE_MS } from "./log-archiver.ts";

interface WaitingMove {
  readonly change: string;
  /** No replica that stays has started from a later snapshot. */
  readonly index: number;
  readonly untilMs: number;
}

/** Keeps a replica in its partition until the archive has the records that new replicas lack. */
export class MoveGate {
  /** Up to where the store has the log of each partition, as the keeper has told. */
  archived: readonly number[] = [];
  readonly #host: Pick<BackupHost, "clock" | "partitions">;
  /** By partition. */
  readonly #moves = new Map<number, WaitingMove>();

  constructor(host: Pick<BackupHost, "clock" | "partitions">) {
    this.#host = host;
  }

  /** An archive that stands still does not hold up the repair of a cluster for long. */
  isOpen(partitionId: number, change: string, archive: ArchiveStatus | undefined): boolean {
    const { clock, partitions } = this.#host;
    if (this.#moves.get(partitionId)?.change !== change) {
      const index = partitions.processor(partitionId)?.log.appliedIndex ?? 0;
      this.#moves.set(partitionId, { change, index, untilMs: clock.monotonicMs() + PATIENCE_MS });
    }
    const isStuck = clock.nowMs() - Date.parse(archive?.waitingSince ?? "") > PATIENCE_MS;
    return isStuck || !this.waitsFor(partitionId);
  }

  waitsFor(partitionId: number): boolean {
    const move = this.#moves.get(partitionId);
    if (move === undefined || this.#host.clock.monotonicMs() > move.untilMs) return false;
    return (this.archived[partitionId] ?? 0) < move.index;
  }
}

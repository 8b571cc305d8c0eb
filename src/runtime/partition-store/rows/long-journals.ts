import {
  type InvocationId,
  type InvocationStatus,
  type InvocationTarget,
  type JournalSize,
  journalSizeOf,
} from "#core/model/index";

const MIB = 1024 * 1024;
/** A journal with at least this many entries counts as long. */
const LONG_ENTRIES = 20_000;
/** A journal with at least this many bytes counts as long. */
const LONG_BYTES = 32 * MIB;
/** A journal counts as long once its replays to the deployment add up to this many bytes. */
const LONG_REPLAYED_BYTES = 1024 * MIB;
/** The most invocations that one partition tracks. */
const TRACKED_MAX = 100;

/** One replay of a journal to a deployment. */
export interface JournalReplay {
  readonly bytes: number;
  /** The largest journal that the deployment takes in a request, if it has such a limit. */
  readonly bytesMax: number | undefined;
}

/** An unfinished invocation whose journal is long, or has been replayed at length. */
export interface LongJournal extends JournalSize {
  readonly id: InvocationId;
  readonly target: InvocationTarget;
  readonly createdAtMs: number;
  /** Total bytes of this journal that this node has sent to the deployment in replays. */
  readonly replayedBytes: number;
  readonly bytesMax: number | undefined;
  /**
   * The journal's entries, bytes or replayed bytes divided by their threshold, whichever is
   * highest. At 1 or more, the journal counts as long.
   */
  readonly ratio: number;
}

/**
 * Tracks the long journals of a partition in memory, for the notice `JOURNAL_LONG`.
 *
 * Every replica sees each status that is written, so a new leader knows the long journals of
 * suspended invocations too. After a restart, a journal is known again once its status changes or
 * it is replayed.
 */
export class LongJournals {
  readonly #tracked = new Map<InvocationId, LongJournal>();

  list(): readonly LongJournal[] {
    return [...this.#tracked.values()].filter(({ ratio }) => ratio >= 1);
  }

  /**
   * Starts, updates or ends the tracking of a journal when its invocation's status is written. This
   * runs for every invocation, so it returns early for short journals.
   */
  noteStatus(id: InvocationId, status: InvocationStatus | undefined): void {
    const known = this.#tracked.size === 0 ? undefined : this.#tracked.get(id);
    if (status === undefined || status.kind === "completed") {
      if (known !== undefined) this.#tracked.delete(id);
      return;
    }
    const { length, bytes } = journalSizeOf(status);
    if (known === undefined && length < LONG_ENTRIES && (bytes ?? 0) < LONG_BYTES) return;
    const { replayedBytes = 0, bytesMax } = known ?? {};
    const { target, createdAtMs } = status.metadata;
    this.#track({
      id,
      target,
      createdAtMs,
      length,
      bytes: bytes ?? known?.bytes,
      replayedBytes,
      bytesMax,
    });
  }

  /**
   * Records that a journal was replayed to a deployment. If the status lacks the journal's size,
   * the replay's size is used.
   */
  noteReplay(id: InvocationId, status: InvocationStatus, replay: JournalReplay): void {
    if (status.kind === "completed") return;
    const { length, bytes = replay.bytes } = journalSizeOf(status);
    const replayedBytes = (this.#tracked.get(id)?.replayedBytes ?? 0) + replay.bytes;
    const { target, createdAtMs } = status.metadata;
    this.#track({
      id,
      target,
      createdAtMs,
      length,
      bytes,
      replayedBytes,
      bytesMax: replay.bytesMax,
    });
  }

  /**
   * Adds or updates a tracked journal. Beyond `TRACKED_MAX`, drops the journal that is smallest
   * relative to the thresholds.
   */
  #track(journal: Omit<LongJournal, "ratio">): void {
    const { id, length, bytes = 0, replayedBytes, bytesMax = Number.POSITIVE_INFINITY } = journal;
    const ratio = Math.max(
      length / LONG_ENTRIES,
      bytes / Math.min(LONG_BYTES, bytesMax / 2),
      replayedBytes / LONG_REPLAYED_BYTES,
    );
    this.#tracked.set(id, { ...journal, ratio });
    if (this.#tracked.size <= TRACKED_MAX) return;
    const least = [...this.#tracked.values()].reduce((a, b) => (b.ratio <= a.ratio ? b : a));
    this.#tracked.delete(least.id);
  }
}

import { sleep, withTimeout } from "#async/sleep";
import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import { hasCode } from "#core/errors/index";
import type { ObjectStore } from "#platform/object-store/object-store";
import {
  encodeHeartbeat,
  HEARTBEAT_FILE_KEY,
  JSON_BYTES_MAX,
  timeOfHeartbeat,
} from "./snapshot-format.ts";

export interface HeartbeatFileWriterOptions {
  readonly clock: Pick<Clock, "nowMs">;
  readonly scheduler: Scheduler;
  /** The folder of this cluster; `undefined` before anything was exported. */
  folder(): Promise<ObjectStore | undefined>;
  /**
   * Returns the folders of the clusters that this one has replaced. A restore from them must see
   * the heartbeat too.
   */
  inherited?(): readonly ObjectStore[];
  /** True on the one node that writes the cluster's heartbeat. */
  isWriting(): boolean;
}

type Watcher = Pick<HeartbeatFileWriterOptions, "scheduler"> & { readonly clock: Clock };

/** The object version of the heartbeat file, and the time at which it was read. */
interface SeenBeat {
  readonly version: string;
  readonly seenAtMs: number;
}

const BEAT_MS = 20_000;
/** The time to wait for the next heartbeat, which may be late. */
const WATCH_MS = 1.5 * BEAT_MS;
const POLL_MS = 500;
/**
 * A cluster whose last heartbeat is older than this counts as stopped. Clock skew must be smaller.
 */
const SEEN_MS_MAX = 15 * 60_000;
/** The longest that a shutdown waits for the removal of the heartbeat. */
const CLOSE_TIMEOUT_MS = 2_000;

/**
 * Regularly writes `alive.json` beside the snapshots or backups, so that a cluster restored from
 * them notices that its source still runs, and does not duplicate its work.
 */
export class HeartbeatFileWriter {
  readonly #options: HeartbeatFileWriterOptions;
  #timer: ScheduledCall | undefined;
  #beating: Promise<void> = Promise.resolve();
  #hasBeaten = false;
  #isClosed = false;

  constructor(options: HeartbeatFileWriterOptions) {
    this.#options = options;
  }

  start(): void {
    this.#schedule(0);
  }

  /**
   * Writes a heartbeat, unless this node has already written one. Called once the folder has a
   * snapshot or backup to restore from.
   */
  async announce(): Promise<void> {
    if (!this.#hasBeaten) await this.#beat();
  }

  /** Writes a heartbeat immediately, since the next regular one may be far off. */
  beatNow(): Promise<void> {
    const beat = () => (this.#isClosed ? undefined : this.#beat());
    // Ignore a failed heartbeat: the snapshot or backup writes already report problems with the
    // object store.
    this.#beating = this.#beating.then(beat).catch(() => undefined);
    return this.#beating;
  }

  /**
   * Stops the heartbeat. If no other node takes over, it removes the file to show that the cluster
   * has stopped.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    const { scheduler, isWriting } = this.#options;
    const gracefulClose = this.#beating.then(async () => {
      for (const store of isWriting() ? await this.#folders() : [])
        await store.delete(HEARTBEAT_FILE_KEY);
    });
    await withTimeout(scheduler, CLOSE_TIMEOUT_MS, Promise.allSettled([gracefulClose]));
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.scheduler.after(delayMs, () => {
      const beat = this.#options.isWriting() ? this.beatNow() : Promise.resolve();
      void beat.then(() => this.#schedule(BEAT_MS));
    });
  }

  async #beat(): Promise<void> {
    for (const store of await this.#folders()) {
      await store.put(HEARTBEAT_FILE_KEY, encodeHeartbeat(this.#options.clock.nowMs()));
      this.#hasBeaten = true;
    }
  }

  async #folders(): Promise<readonly ObjectStore[]> {
    const own = await this.#options.folder();
    return own === undefined ? [] : [own, ...(this.#options.inherited?.() ?? [])];
  }
}

/**
 * True if the cluster that wrote this folder still runs. If its last heartbeat is recent, waits for
 * the next one. Clusters of earlier versions write no heartbeat, and count as stopped.
 */
export async function isSourceClusterAlive(
  store: ObjectStore,
  { clock, scheduler }: Watcher,
): Promise<boolean> {
  const first = await readBeat(store);
  if (first === undefined) return false;
  const seenMs = timeOfHeartbeat(first.bytes);
  if (Math.abs(clock.nowMs() - seenMs) > SEEN_MS_MAX) return false;
  const endMs = clock.monotonicMs() + WATCH_MS;
  while (clock.monotonicMs() < endMs) {
    await sleep(scheduler, POLL_MS);
    const next = await store.get(HEARTBEAT_FILE_KEY, JSON_BYTES_MAX);
    // The file is gone, so the cluster has just stopped.
    if (next === undefined) return false;
    if (next.version !== first.version) return true;
  }
  return false;
}

/** The last heartbeat in a folder, for `hasSourceClusterStopped`; undefined if there is none. */
export async function observeHeartbeat(
  store: ObjectStore,
  clock: Clock,
): Promise<SeenBeat | undefined> {
  const beat = await readBeat(store);
  return beat && { version: beat.version, seenAtMs: clock.nowMs() };
}

/**
 * True if the cluster that wrote this folder has stopped. If the heartbeat is unchanged since
 * `before`, and that was long enough ago, it returns without waiting for another heartbeat.
 */
export async function hasSourceClusterStopped(
  store: ObjectStore,
  before: SeenBeat | undefined,
  watcher: Watcher,
): Promise<boolean> {
  const isLongAgo = before !== undefined && watcher.clock.nowMs() - before.seenAtMs >= WATCH_MS;
  if (isLongAgo && (await readBeat(store))?.version === before.version) return true;
  return !(await isSourceClusterAlive(store, watcher));
}

function readBeat(store: ObjectStore) {
  return store.get(HEARTBEAT_FILE_KEY, JSON_BYTES_MAX).catch((error: unknown) => {
    // Treat "access denied" as no heartbeat. Some buckets respond that way for a missing object if
    // the caller may read but not list.
    if (hasCode(error, "OBJECT_STORE_REFUSED")) return undefined;
    throw error;
  });
}

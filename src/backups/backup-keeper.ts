import { ServerError } from "#errors";
import { allows } from "#records/formats";
import { pause } from "../pause.ts";
import { requireConditionalWrites } from "../snapshots/index.ts";
import type { BackupFailure, BackupStatus, RunningBackup } from "./api-types.ts";
import { type Catalog, type CatalogEntry, isoTime } from "./backup-format.ts";
import type { BackupHost } from "./backup-host.ts";
import { CatalogEditor } from "./catalog.ts";
import { Cutter, requireCuts } from "./cutter.ts";
import { KeyCopy } from "./key-copy.ts";
import { LogArchiver } from "./log-archiver.ts";
import { makeBackup } from "./make-backup.ts";
import { removeBackup, removeLog, without, withoutExpired } from "./retention.ts";

export interface Order {
  readonly name: string;
  readonly isFull: boolean;
}

/** Times that a backup is begun, while nodes or the store fail. */
const ATTEMPTS_MAX = 5;
const ATTEMPT_PAUSE_MS = 2_000;
/** Time after a failure before the keeper begins the next backup by itself. */
const FAILURE_PAUSE_MS = 60_000;
/** Attempts may each write all data: after those the pause doubles, up to this or the interval. */
const FAILURE_PAUSE_MS_MAX = 3_600_000;

/**
 * Makes and removes the backups of the cluster, and archives its log. The node that leads partition
 * 0 has one, until it stops leading; the next keeper begins again what this one leaves unfinished.
 */
export class BackupKeeper {
  readonly #host: BackupHost;
  readonly #announce: () => Promise<void>;
  readonly #editor: CatalogEditor;
  readonly #cutter: Cutter;
  readonly #keys: KeyCopy;
  readonly #closing = new AbortController();
  readonly #startMs: number;
  #archiver: LogArchiver | undefined;
  #loading: Promise<unknown> | undefined;
  #probing: Promise<void> | undefined;
  #isLoaded = false;
  #running: RunningBackup | undefined;
  #runningId: number | undefined;
  #endedId = 0;
  #failure: BackupFailure | undefined;
  #pausedUntilMs = 0;
  /** Backups that were given up since the last one that has succeeded. */
  #givenUp = 0;
  #cleaning: Promise<void> = Promise.resolve();
  /** Nodes that have said that they know nothing of backups. */
  strangers: readonly number[] = [];

  /** @param announce notes in the store that the cluster works, so that a restored copy waits */
  constructor(host: BackupHost, announce: () => Promise<void>) {
    this.#host = host;
    this.#announce = announce;
    this.#editor = new CatalogEditor(host.store, host.origin, host.scheduler);
    this.#cutter = new Cutter(host);
    this.#keys = new KeyCopy(host.store, host.cluster.metadata);
    this.#startMs = host.clock.nowMs();
  }

  /** What the other nodes are told; undefined until the keeper has an opinion. */
  get news() {
    if (!this.#isLoaded && this.#failure === undefined) return undefined;
    const released = this.#archiver?.releasedIndexes;
    return { status: this.status, released, runningId: this.#runningId, endedId: this.#endedId };
  }

  get hasFolder(): boolean {
    return this.#editor.isStored;
  }

  get status(): BackupStatus {
    const { backups, failure } = this.#editor.catalog;
    const dueMs = this.#dueMs();
    return {
      location: this.#host.store.location,
      intervalMs: dueMs === undefined ? undefined : this.#host.settings.intervalMs,
      dueAt: dueMs === undefined ? undefined : isoTime(dueMs),
      count: backups.length,
      last: backups.at(-1)?.summary,
      running: this.#running,
      failure: this.#failure ?? failure,
      archive: this.#archiver?.status,
    };
  }

  /** @param applied index of each partition, as far as the nodes have told */
  tick(applied: readonly number[]): void {
    const { archiveIntervalMs: intervalMs } = this.#host.settings;
    const { signal } = this.#closing;
    if (intervalMs !== undefined && isAutomatic(this.#host)) {
      const parts = { cutter: this.#cutter, keys: this.#keys, prepare: () => this.#probe() };
      this.#archiver ??= new LogArchiver(this.#host, { intervalMs, signal, ...parts });
      void this.#archiver.tick(applied);
    }
    // A destroyed key or a revoked token must not wait for the next backup.
    if (this.hasFolder) this.#keys.save().catch(() => undefined);
    if (this.#host.clock.monotonicMs() < this.#pausedUntilMs) return;
    this.load().then(
      () => this.#beginIfDue(),
      (error: unknown) => this.#fail(nameAt(this.#host.clock.nowMs()), error),
    );
  }

  /** Resolves when the catalog was read, once. */
  async load(): Promise<void> {
    this.#loading ??= this.#editor.load().catch((error: unknown) => {
      this.#loading = undefined;
      throw error;
    });
    await this.#loading;
    if (this.#isLoaded) return;
    [this.#isLoaded, this.#failure] = [true, undefined];
    if (this.hasFolder) void this.#announce();
    const { running } = this.#editor.catalog;
    if (running !== undefined) this.#begin(running).catch(() => undefined);
  }

  /** Resolves when the catalog says that the backup is under way. */
  async create(order: Order): Promise<void> {
    requireCuts(this.#host.cluster.format);
    await this.load();
    // The same request may come again.
    if (this.#running?.name === order.name) return;
    this.#requireNoneRunning();
    if (this.#editor.catalog.backups.some(({ summary }) => summary.name === order.name)) {
      throw new ServerError("BACKUP_CONFLICT", `There is a backup named "${order.name}" already`);
    }
    await this.#begin(order);
  }

  async delete(name: string): Promise<void> {
    await this.load();
    this.#requireNoneRunning();
    const named = ({ backups }: Catalog) => backups.filter(({ summary }) => summary.name === name);
    if (named(this.#editor.catalog).length === 0) {
      throw new ServerError("BACKUP_NOT_FOUND", `There is no backup named "${name}"`);
    }
    await this.#editor.edit((catalog) => without(catalog, named(catalog)));
    this.#clean();
  }

  close(): void {
    this.#closing.abort();
  }

  #requireNoneRunning(): void {
    if (this.#running === undefined) return;
    throw new ServerError("BACKUP_CONFLICT", `Backup "${this.#running.name}" is under way`);
  }

  /** Undefined if backups are made only on request. */
  #dueMs(): number | undefined {
    const { intervalMs } = this.#host.settings;
    if (intervalMs === undefined || !isAutomatic(this.#host)) return undefined;
    const last = this.#editor.catalog.backups.at(-1);
    const lastMs = last && Date.parse(last.summary.time);
    // One from the future was made by a node with a wrong clock.
    const isValid = lastMs !== undefined && lastMs < this.#host.clock.nowMs() + intervalMs;
    return isValid ? lastMs + intervalMs : this.#startMs;
  }

  #beginIfDue(): void {
    const nowMs = this.#host.clock.nowMs();
    const { backups } = this.#editor.catalog;
    if (this.#running !== undefined || this.#closing.signal.aborted) return;
    const archiver = this.#archiver;
    const chain = archiver?.next?.chain;
    // The archive is about to say where it goes on.
    if (archiver !== undefined && chain === undefined && !archiver.status.failure) return;
    const hasBase = chain === undefined || backups.some(({ log }) => log?.chain === chain);
    if (hasBase && nowMs < (this.#dueMs() ?? Number.POSITIVE_INFINITY)) return;
    const name = nameAt(nowMs);
    if (backups.some(({ summary }) => summary.name === name)) return;
    this.#begin({ name, isFull: false }).catch(() => undefined);
  }

  /** Resolves when the catalog says that the backup is under way; it goes on by itself. */
  async #begin(order: Order): Promise<void> {
    const { clock, partitions } = this.#host;
    const partitionCount = partitions.allPartitionIds.length;
    const startedAt = isoTime(clock.nowMs());
    this.#running = { name: order.name, startedAt, partitionCount, partitionsDone: 0, bytes: 0 };
    try {
      void this.#run(order, await this.#claim(order));
    } catch (error) {
      this.#running = undefined;
      this.#fail(order.name, error);
      throw error;
    }
  }

  async #run(order: Order, claimed: Catalog): Promise<void> {
    const { signal } = this.#closing;
    await this.#announce();
    for (let attempt = 1; !signal.aborted; attempt++) {
      try {
        await this.#attempt(order, attempt === 1 ? claimed : await this.#claim(order));
        break;
      } catch (error) {
        // The answer to the last write may be all that was lost.
        await this.#editor.load().catch(() => undefined);
        const last = this.#editor.catalog.backups.at(-1);
        if (last?.summary.name === order.name) {
          this.#succeed(last);
          break;
        }
        if (attempt < ATTEMPTS_MAX) await pause(this.#host.scheduler, ATTEMPT_PAUSE_MS, signal);
        else {
          await this.#giveUp(order, error);
          break;
        }
      }
    }
    this.#running = undefined;
    this.#clean();
  }

  /** Takes the next id. A backup that was under way can no longer be added. */
  async #claim({ name, isFull }: Order): Promise<Catalog> {
    await this.#probe();
    return this.#editor.edit((catalog) => {
      this.#closing.signal.throwIfAborted();
      if (catalog.backups.some(({ summary }) => summary.name === name)) {
        throw new ServerError("BACKUP_CONFLICT", `There is a backup named "${name}" already`);
      }
      const id = Math.max(Math.floor(this.#host.clock.nowMs()), catalog.lastId + 1);
      return { ...withoutRunning(catalog), lastId: id, running: { id, name, isFull } };
    });
  }

  async #attempt({ name, isFull }: Order, { lastId: id, backups }: Catalog): Promise<void> {
    const { clock, settings } = this.#host;
    const parentId = isFull ? undefined : backups.at(-1)?.id;
    const ended = new AbortController();
    const started = { ...(this.#running as RunningBackup), partitionsDone: 0, bytes: 0 };
    [this.#running, this.#runningId] = [started, id];
    try {
      const entry = await makeBackup(this.#host, {
        id,
        name,
        parentId,
        log: this.#archiver?.next,
        cutter: this.#cutter,
        keys: this.#keys,
        signal: AbortSignal.any([ended.signal, this.#closing.signal]),
        onPartition: (bytes) => {
          started.partitionsDone++;
          started.bytes += bytes;
        },
      }).catch(async (error: unknown) => {
        ended.abort();
        await this.#discard(id);
        throw error;
      });
      this.#givenUp = 0;
      await this.#editor.edit((catalog) => {
        if (catalog.backups.some((backup) => backup.id === id)) return catalog;
        const hasParent = parentId === undefined || catalog.backups.at(-1)?.id === parentId;
        if (catalog.running?.id !== id || !hasParent) throw new Error("Another node took over");
        const backups = [...catalog.backups, entry];
        const added = { ...catalog, backups, running: undefined, failure: undefined };
        return withoutExpired(added, settings, clock.nowMs());
      });
      this.#succeed(entry);
    } finally {
      ended.abort();
      [this.#runningId, this.#endedId] = [undefined, id];
    }
  }

  #succeed({ summary }: CatalogEntry): void {
    [this.#failure, this.#pausedUntilMs] = [undefined, 0];
    this.#host.logger.info("Made a backup", { ...summary });
  }

  async #giveUp({ name }: Order, error: unknown): Promise<void> {
    const { intervalMs = FAILURE_PAUSE_MS_MAX } = this.#host.settings;
    const pauseMs = Math.min(FAILURE_PAUSE_MS * 2 ** this.#givenUp++, FAILURE_PAUSE_MS_MAX);
    const failure = this.#fail(name, error, Math.min(pauseMs, intervalMs));
    const note = (catalog: Catalog): Catalog => {
      this.#closing.signal.throwIfAborted();
      return catalog.running?.name === name ? { ...withoutRunning(catalog), failure } : catalog;
    };
    // The store may be what has failed.
    await this.#editor.edit(note).catch(() => undefined);
  }

  #fail(name: string, error: unknown, pauseMs = 0): BackupFailure {
    const { clock, logger } = this.#host;
    const hint = this.strangers.map((nodeId) => `. Node ${nodeId} has no backup.destination`);
    const reason = (error as Error).message + hint.join("");
    if (!this.#closing.signal.aborted) logger.warn("A backup has failed", { name, reason });
    this.#pausedUntilMs = clock.monotonicMs() + Math.max(pauseMs, FAILURE_PAUSE_MS);
    this.#failure = { name, time: isoTime(clock.nowMs()), reason };
    return this.#failure;
  }

  /** Removes what an attempt has written, without a write to the catalog: the store may be full. */
  async #discard(id: number): Promise<void> {
    if (this.#closing.signal.aborted) return;
    const { store, partitions } = this.#host;
    const attempt = { id, partitionIds: partitions.allPartitionIds };
    // What stays, or arrives late, is removed as that of any backup that was given up.
    await removeBackup(store, this.#editor.catalog, attempt).catch(() => undefined);
  }

  /** Removes what the catalog no longer has; what is left over goes after the next backup. */
  #clean(): void {
    const { store, partitions, logger } = this.#host;
    const { signal } = this.#closing;
    const clean = async () => {
      const { catalog } = this.#editor;
      for (const id of catalog.removing) {
        signal.throwIfAborted();
        await removeBackup(store, catalog, { id, partitionIds: partitions.allPartitionIds });
        await this.#editor.edit((now) => ({
          ...now,
          removing: now.removing.filter((other) => other !== id),
        }));
      }
      signal.throwIfAborted();
      await removeLog(store, this.#editor.catalog);
    };
    this.#cleaning = this.#cleaning.then(clean).catch((error: unknown) => {
      if (!signal.aborted) logger.warn("Old backups could not be removed", { error });
    });
  }

  #probe(): Promise<void> {
    const { store, random } = this.#host;
    this.#probing ??= requireConditionalWrites(store, "probes", random).catch((error: unknown) => {
      this.#probing = undefined;
      throw error;
    });
    return this.#probing;
  }
}

/** Whether the cluster makes backups and archives its log without being asked. */
export function isAutomatic({ cluster, isPaused }: BackupHost): boolean {
  return !isPaused() && allows(cluster.format, "cuts");
}

/** Such as `2026-03-01T130500Z`: it sorts by time, and needs no quotes in a shell. */
export function nameAt(timeMs: number): string {
  return isoTime(timeMs).replace(/:|\.\d+/g, "");
}

function withoutRunning({ running, ...catalog }: Catalog): Catalog {
  return running ? { ...catalog, removing: [...catalog.removing, running.id] } : catalog;
}

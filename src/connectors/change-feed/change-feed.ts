/** The change feed's entry point for the admin API and the ingress. */

import { Semaphore } from "#async/semaphore";
import type { Random } from "#base/random";
import type { ExportedFile, FeedExportProgress, FeedStatus } from "#core/api-types/change-feed";
import { ServerError } from "#core/errors/index";
import { formatAllows } from "#core/records/formats";
import { type ChangePosition, changeLogEndPosition } from "#core/state-machine/index";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import type { ObjectStore } from "#platform/object-store/object-store";
import { encodeFeedCursor, parseFeedCursor } from "./cursor.ts";
import { type ExportTask, exportNextFile } from "./export-files.ts";
import { FeedController, type FeedControllerOptions } from "./feed-controller.ts";
import {
  changeSinkAtPosition,
  FeedPartitions,
  type FeedPartitionsOptions,
  feedOffError,
  findChangeSink,
  foreignCursorError,
  LONG_POLL_MS,
} from "./feed-partitions.ts";
import { FeedReader, type FollowRequest } from "./feed-reader.ts";
import { computeFeedStatus } from "./feed-status.ts";
import {
  changeSinkNames,
  DEFAULT_FEED_SETTINGS,
  FEED_DOCUMENT_FORMAT,
  type FeedSettings,
  type FeedSettingsDocument,
  type FeedUserSettings,
} from "./settings.ts";

const READERS_MAX = 64;
/**
 * Time budget of one export request. The request returns after the first file that exceeds the
 * budget.
 */
const EXPORT_SLICE_MS = 3_000;
const FEED_ID_BYTES = 6;

export interface ChangeFeedOptions extends FeedPartitionsOptions, FeedControllerOptions {
  readonly documents: DocumentStore;
  readonly random: Random;
  format(): number;
  openStore(destination: string): Promise<ObjectStore>;
}

/**
 * Gives other systems the state changes and completed invocations that the partitions record. The
 * admin API and the ingress use it to change the settings, open readers and run exports. The
 * settings are a metadata document, which each partition's leader copies into its log.
 */
export class ChangeFeed {
  readonly partitions: FeedPartitions;
  /** This node's cached copy of the settings. */
  document: FeedSettingsDocument = FEED_DOCUMENT_FORMAT.empty;
  readonly #options: ChangeFeedOptions;
  readonly #stored: VersionedDocument<FeedSettingsDocument>;
  readonly #closing = new AbortController();
  readonly #readers = new Set<AbortController>();
  /** The feed exports one file at a time, because it holds each file in memory. */
  readonly #exports = new Semaphore();

  static async open(options: ChangeFeedOptions): Promise<ChangeFeed> {
    const feed = new ChangeFeed(options);
    await feed.#stored.open();
    void new FeedController(options, feed).run();
    return feed;
  }

  private constructor(options: ChangeFeedOptions) {
    this.#options = options;
    this.partitions = new FeedPartitions(options, () => this.latest());
    this.#stored = new VersionedDocument({
      store: options.documents,
      logger: options.logger,
      format: FEED_DOCUMENT_FORMAT,
      onChange: (document) => {
        this.document = document;
      },
    });
  }

  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Turns the feed on, or changes its settings. Resolves when every partition has applied them. */
  async enable(choices: Partial<FeedUserSettings>): Promise<void> {
    const { format, random, producer } = this.#options;
    if (!formatAllows(format(), "change-feed")) {
      const text = 'The change feed can be turned on after "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    if (choices.kafka && !(await producer.knows(choices.kafka.cluster))) {
      const text = `There is no Kafka cluster "${choices.kafka.cluster}"`;
      throw new ServerError("KAFKA_CLUSTER_NOT_FOUND", `${text}: see "stet kafka-clusters list"`);
    }
    if (
      /^(gs|az):/.test(choices.export?.destination ?? "") &&
      !formatAllows(format(), "cloud-exports")
    ) {
      const text = 'Exports can go to Google or Azure after "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    if (choices.export) await this.#tryWriting(choices.export.destination);
    const feedId = Buffer.from(random.nextBytes(FEED_ID_BYTES)).readUIntBE(0, FEED_ID_BYTES);
    await this.#change((settings) => ({
      ...DEFAULT_FEED_SETTINGS,
      feedId,
      ...settings,
      ...choices,
    }));
    await Promise.all(this.partitions.ids.map((id) => this.converge(id)));
  }

  /** Turns the feed off, and removes its changes. */
  async disable(): Promise<void> {
    if ((await this.latest()).revision === 0) return;
    await this.#change(() => undefined);
    await Promise.all(this.partitions.ids.map((id) => this.converge(id)));
  }

  async status(): Promise<FeedStatus> {
    const { settings } = await this.latest();
    if (settings === undefined) return { enabled: false };
    return computeFeedStatus(settings, await this.partitions.heads(settings.feedId));
  }

  /**
   * Opens a reader that streams the changes after a cursor.
   * @throws ServerError if the feed is off, or the cursor cannot be continued without a gap
   */
  async follow(request: FollowRequest): Promise<FeedReader> {
    const { scheduler, metrics } = this.#options;
    const { feedId } = await this.settings();
    if (this.#readers.size >= READERS_MAX) {
      const text = `${READERS_MAX} clients already read the change feed at this node`;
      throw new ServerError("TOO_MANY_REQUESTS", text);
    }
    const reading = new AbortController();
    const end = (): void => {
      reading.abort();
      this.#readers.delete(reading);
      metrics.readers.set(this.#readers.size);
    };
    metrics.readers.set(this.#readers.add(reading).size);
    if (request.signal.aborted || this.closing.aborted) end();
    else request.signal.addEventListener("abort", end, { once: true });
    const delivered = metrics.delivered.with("stream");
    const parts = { partitions: this.partitions, feedId, scheduler, delivered };
    return await FeedReader.open(parts, { ...request, signal: reading.signal });
  }

  /**
   * Returns the current settings, or this node's cached copy while the metadata has no leader.
   *
   * @throws ServerError `CHANGE_FEED_OFF`
   */
  async settings(): Promise<FeedSettings> {
    const { settings } = await this.latest().catch((error: unknown) => {
      if (this.document.settings === undefined) throw error;
      return this.document;
    });
    if (settings === undefined) throw feedOffError();
    return settings;
  }

  /**
   * Exports the changes up to a cursor, or up to now. Stops after a few seconds, and then returns
   * the cursor to pass to the next call.
   */
  async export(untilCursor: string | undefined): Promise<FeedExportProgress> {
    const { clock } = this.#options;
    const { feedId } = await this.settings();
    const until =
      untilCursor === undefined
        ? { feedId, positions: (await this.partitions.heads(feedId)).map(changeLogEndPosition) }
        : parseFeedCursor(untilCursor);
    if (until.feedId !== feedId) throw foreignCursorError();
    const endMs = clock.monotonicMs() + EXPORT_SLICE_MS;
    const files: ExportedFile[] = [];
    for (const [index, id] of this.partitions.ids.entries()) {
      const bound = {
        number: until.positions[index]?.number ?? 0,
        timeMs: Number.POSITIVE_INFINITY,
      };
      while (await this.exportNext(id, bound, files)) {
        if (clock.monotonicMs() > endMs) return { files, until: encodeFeedCursor(until) };
      }
    }
    return { files, until: null };
  }

  /**
   * Exports a partition's next file, and adds it to `files`. Returns false if nothing is left to
   * export. If another node has advanced the export meanwhile, it returns true without adding a
   * file.
   */
  exportNext(id: number, until: ExportTask["until"], files: ExportedFile[] = []): Promise<boolean> {
    return this.#exports.run(async () => {
      const { feedId = 0, export: to } = this.document.settings ?? {};
      if (to === undefined) {
        const advice = 'Set one with "stet change-feed enable --export-to"';
        throw new ServerError("CHANGE_FEED_OFF", `The export has no destination. ${advice}`);
      }
      if (this.#options.isDrill || this.#options.isPaused()) {
        throw new ServerError("CLUSTER_PAUSED", "A paused cluster or a drill exports nothing");
      }
      const task = { partitions: this.partitions, feedId, sinkName: to.destination, until };
      const file = await this.#withStore(to.destination, (store) =>
        exportNextFile(id, { ...task, store }),
      );
      if (typeof file === "string") return file === "again";
      this.#options.metrics.delivered.with("export").add(file.changes);
      files.push(file);
      return true;
    });
  }

  /**
   * Moves destinations past the changes that retention removed before delivery. Returns how many
   * changes they skip.
   */
  async skipLost(): Promise<number> {
    const settings = await this.settings();
    const names = Object.values(changeSinkNames(settings)).filter((name) => name !== undefined);
    const { partitions } = this;
    let skipped = 0;
    for (const id of partitions.ids) {
      const { head } = await partitions.read(id, { feedId: settings.feedId });
      for (const sink of names.map((name) => findChangeSink(head, name))) {
        const lost = head.start.number - sink.position.number;
        if (lost <= 0) continue;
        // If the range of the next export file was already recorded, skip that range too. The file
        // may have been written, and no change may be exported twice.
        const to = await this.#positionAfter(id, settings.feedId, head.start, sink.plannedUpTo);
        if (await partitions.move(id, settings.feedId, sink, changeSinkAtPosition(sink.name, to))) {
          skipped += to.number - sink.position.number;
        }
      }
    }
    return skipped;
  }

  /** Applies the current settings to a partition. */
  async converge(partitionId: number): Promise<void> {
    const { revision } = this.document;
    if (await this.partitions.configure(partitionId, this.document)) return;
    // The partition has newer settings than the metadata document, which a restore can cause.
    // Rewrite the document to raise its revision.
    if ((await this.latest()).revision === revision) await this.#change((settings) => settings);
    await this.partitions.configure(partitionId, this.document);
  }

  /** Reads the settings again, to include what other nodes have just changed. */
  async latest(): Promise<FeedSettingsDocument> {
    await this.#stored.refresh();
    return this.document;
  }

  close(): void {
    this.#closing.abort();
    for (const reading of this.#readers) reading.abort();
    this.#stored.close();
  }

  async #positionAfter(
    id: number,
    feedId: number,
    start: ChangePosition,
    number = 0,
  ): Promise<ChangePosition> {
    let after = start;
    while (after.number < number) {
      const { rows } = await this.partitions.read(id, { feedId, after, waitMs: LONG_POLL_MS });
      const row = rows.findLast((each) => each.number <= number);
      if (row !== undefined) after = { number: row.number, mark: row.mark };
    }
    return after;
  }

  #change(change: (settings: FeedSettings | undefined) => FeedSettings | undefined): Promise<void> {
    return this.#stored.change(({ version, revision, settings }) => {
      const next = Math.max(revision + 1, Math.floor(this.#options.clock.nowMs()));
      return {
        content: { version, revision: next, settings: change(settings) },
        result: undefined,
      };
    });
  }

  /**
   * Writes a test file, so that a bad destination is found before the nightly export. Parquet
   * readers skip names that begin with `_`.
   */
  async #tryWriting(destination: string): Promise<void> {
    try {
      await this.#withStore(destination, (store) =>
        store.put("_stet-change-feed", new Uint8Array()),
      );
    } catch (cause) {
      const text = `The export cannot use this destination. ${(cause as Error).message}`;
      throw new ServerError("INVALID_ARGUMENT", text, { cause });
    }
  }

  async #withStore<T>(destination: string, use: (store: ObjectStore) => Promise<T>): Promise<T> {
    const store = await this.#options.openStore(destination);
    return await use(store).finally(() => store.close());
  }
}

/** Reads and configures the change logs of all partitions, on whichever node leads them. */
import type { Scheduler } from "#base/clock";
import { decode, encode } from "#base/wire-codec";
import { ServerError } from "#core/errors/index";
import { changeRowCodec } from "#core/records/change-codec";
import type {
  ChangeLogHead,
  ChangeLogRequest,
  ChangeRow,
  ChangeSink,
} from "#core/state-machine/index";
import type { PartitionHost } from "#runtime/partition/index";
import type { Encryption } from "#security/encryption/index";
import { type FeedEvent, toFeedEvent } from "./feed-event.ts";
import {
  FEED_READ_QUERY_NAME,
  type FeedReadQuery,
  type FeedReadResponse,
  feedReadResponseCodec,
  serveFeedRead,
} from "./read-partition.ts";
import { changeSinkNames, type FeedSettingsDocument, type FeedUserSettings } from "./settings.ts";

/** Maximum time for which a leader holds a long poll while there is no change. */
export const LONG_POLL_MS = 3_000;

export interface FeedPartitionsOptions {
  readonly host: PartitionHost;
  /**
   * Maps each partition id to one of its keys, for routing. The order is that of the partition
   * table.
   */
  readonly partitionKeys: ReadonlyMap<number, bigint>;
  readonly scheduler: Scheduler;
  encryption(): Encryption | undefined;
}

export interface ChangePage {
  readonly head: ChangeLogHead;
  readonly readableUpTo: number;
  readonly rows: readonly ChangeRow[];
  /** The stored size of the rows. */
  readonly bytes: number;
}

export class FeedPartitions {
  readonly ids: readonly number[];
  readonly #options: FeedPartitionsOptions;
  readonly #latest: () => Promise<FeedSettingsDocument>;

  /** @param latest reads the settings from the metadata leader */
  constructor(options: FeedPartitionsOptions, latest: () => Promise<FeedSettingsDocument>) {
    const { host, partitionKeys, scheduler } = options;
    this.#options = options;
    this.#latest = latest;
    this.ids = [...partitionKeys.keys()];
    host.addInspector(FEED_READ_QUERY_NAME, async ({ partitionId }, query) => {
      const table = host.processor(partitionId)?.store.changes;
      if (table === undefined) throw new ServerError("PARTITION_NOT_LEADER", "The replica is gone");
      return encode(
        feedReadResponseCodec,
        await serveFeedRead(table, query as FeedReadQuery, scheduler),
      );
    });
  }

  /**
   * Returns the partitions that this node leads, each with the head (summary row) of its change
   * log.
   */
  led(): readonly (readonly [partitionId: number, head: ChangeLogHead | undefined])[] {
    return this.ids.flatMap((id) => {
      const processor = this.#options.host.processor(id);
      return processor?.isLeader ? [[id, processor.store.changes.head] as const] : [];
    });
  }

  leads(partitionId: number): boolean {
    return this.#options.host.processor(partitionId)?.isLeader === true;
  }

  /**
   * Reads a page of changes from a partition's leader.
   * @throws ServerError `CURSOR_EXPIRED`, `CURSOR_FOREIGN`, `CHANGE_FEED_OFF`, or a routing error
   */
  async read(partitionId: number, query: FeedReadQuery): Promise<ChangePage> {
    let answer = await this.#query(partitionId, query);
    if (answer.problem === "other-feed") {
      // The partition has a different feed id than the request. Read the latest settings to find
      // out which is outdated.
      const document = await this.#latest();
      if (document.settings === undefined) throw feedOffError();
      if (document.settings.feedId !== query.feedId) throw foreignCursorError();
      await this.configure(partitionId, document);
      answer = await this.#query(partitionId, query);
    }
    const { head, problem, readableUpTo, rows } = answer;
    if (head === undefined || problem !== undefined) throw errorOf(problem, partitionId);
    const bytes = rows.reduce((sum, row) => sum + row.length, 0);
    return { head, readableUpTo, bytes, rows: rows.map((row) => decode(changeRowCodec, row)) };
  }

  async heads(feedId: number): Promise<readonly ChangeLogHead[]> {
    return await Promise.all(this.ids.map(async (id) => (await this.read(id, { feedId })).head));
  }

  /** Decrypts a change. Returns undefined if its scope's key was destroyed. */
  open(partitionId: number, row: ChangeRow): FeedEvent | undefined {
    return toFeedEvent(partitionId, row, this.#options.encryption());
  }

  /**
   * Applies the settings to a partition, which also removes expired changes. Returns false if the
   * partition has newer settings.
   */
  async configure(
    partitionId: number,
    { revision, settings }: FeedSettingsDocument,
  ): Promise<boolean> {
    const isTaken = await this.#request(partitionId, {
      kind: "configure-changes",
      revision,
      settings: settings && {
        feedId: settings.feedId,
        only: settings.services && { services: settings.services },
        retentionMs: settings.retentionMs,
        bytesMax: Math.ceil(settings.bytesMax / this.ids.length),
      },
    });
    if (!isTaken || settings === undefined) return isTaken;
    // Store a start position for each new destination right away. Otherwise changes that expire
    // before the first delivery to it would not be noticed as lost.
    const { feedId } = settings;
    const { head } = await this.#query(partitionId, { feedId });
    for (const sink of head === undefined ? [] : untrackedChangeSinks(head, settings)) {
      await this.move(partitionId, feedId, sink, sink);
    }
    return true;
  }

  /**
   * Stores a destination's position. Returns false if another node has moved it in the meantime.
   */
  move(partitionId: number, feedId: number, from: ChangeSink, to: ChangeSink): Promise<boolean> {
    return this.#request(partitionId, { kind: "move-change-sink", feedId, from, to });
  }

  async #request(partitionId: number, request: ChangeLogRequest): Promise<boolean> {
    const { host, partitionKeys } = this.#options;
    const reply = await host.requestByPartitionKey(partitionKeys.get(partitionId) ?? 0n, request);
    return reply.kind === "done";
  }

  async #query(partitionId: number, request: FeedReadQuery): Promise<FeedReadResponse> {
    const answer = await this.#options.host.inspect({
      partitionId,
      name: FEED_READ_QUERY_NAME,
      request,
    });
    return decode(feedReadResponseCodec, answer ?? new Uint8Array());
  }
}

/** Returns a destination's position. A new destination starts at the oldest change. */
export function findChangeSink({ sinks, start }: ChangeLogHead, name: string): ChangeSink {
  return (
    sinks.find((sink) => sink.name === name) ?? { name, position: start, plannedUpTo: undefined }
  );
}

/** The destinations for which a partition has no position yet. */
export function untrackedChangeSinks(
  head: ChangeLogHead,
  choices: FeedUserSettings,
): readonly ChangeSink[] {
  const names = Object.values(changeSinkNames(choices)).filter((name) => name !== undefined);
  return names
    .map((name) => findChangeSink(head, name))
    .filter((sink) => !head.sinks.includes(sink));
}

/** Returns the state of a destination that has received everything up to a position. */
export function changeSinkAtPosition(
  name: string,
  { number, mark }: ChangeSink["position"],
): ChangeSink {
  return { name, position: { number, mark }, plannedUpTo: undefined };
}

export function feedOffError(): ServerError {
  const text = 'The change feed is off. Turn it on with "stet change-feed enable"';
  return new ServerError("CHANGE_FEED_OFF", text);
}

export function foreignCursorError(): ServerError {
  const text =
    "The cursor is from another cluster, from before the change feed was turned off, or from " +
    "before a restore into another number of partitions";
  return new ServerError("CURSOR_FOREIGN", text);
}

function errorOf(problem: FeedReadResponse["problem"], partitionId: number): ServerError {
  if (problem === "expired") {
    const text = `The retention has removed unread changes of partition ${partitionId}`;
    return new ServerError("CURSOR_EXPIRED", text);
  }
  if (problem === "foreign") {
    const text = `The cursor follows changes that partition ${partitionId} does not have`;
    return new ServerError(
      "CURSOR_FOREIGN",
      `${text}: a restore has undone them, or it is from a copy of this cluster`,
    );
  }
  const text = `Partition ${partitionId} does not have the settings of the change feed yet`;
  return new ServerError("PARTITION_UNAVAILABLE", text);
}

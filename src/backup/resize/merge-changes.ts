/**
 * Moves the change feed to the new partitions. Each change moves with its key, gets a number above
 * all old ones, and keeps its id.
 *
 * A destination has one position per partition, so the changes are put in this order: first those
 * that were exported, then the others, each by time. The export then resumes exactly where it
 * stopped. Kafka resumes at the first change that it lacks, and may get some duplicates.
 */
import type { Logger } from "#base/logger";
import { decode, encode } from "#base/wire-codec";
import { ServerError } from "#core/errors/index";
import { partitionKeyOf } from "#core/model/index";
import { changeHeadCodec, changeRowCodec } from "#core/records/change-codec";
import {
  type ChangeLogHead,
  type ChangeLogSettings,
  type ChangePosition,
  type ChangeSegment,
  changeLogEndPosition,
  countChangeInSegments,
  type FeedChange,
  nextChangeRow,
} from "#core/state-machine/index";
import {
  concat,
  instancePartitionKey,
  prefixEnd,
  sequenceKey,
  TABLES,
  tablePrefix,
  uint64Key,
} from "#runtime/partition-store/keys";
import { type PartitionedEngine, type RowTransfer, scanRowsWithPrefix } from "./transfer.ts";

/** Names of the feed's current destinations. Positions of former destinations are dropped. */
export interface FeedDestinations {
  readonly kafka: string | undefined;
  readonly export: string | undefined;
}

/** The feed of the old partitions. */
export interface OldChangeFeed {
  /** The change feed's header row from the partition that has the latest settings. */
  readonly latest: ChangeLogHead;
  /**
   * The change feed's header row in each partition. A partition that had not received this feed's
   * settings yet is left out, as its changes would be discarded.
   */
  readonly heads: ReadonlyMap<number, ChangeLogHead>;
  /** The highest number of any change. */
  readonly lastNumber: number;
  readonly destinations: FeedDestinations;
}

/**
 * Reads the feed of the old partitions. Returns undefined if the feed was never enabled.
 * @throws ServerError `INVALID_ARGUMENT` if a destination has lost changes
 */
export async function readOldChangeFeed(
  { engine, partitionCount }: PartitionedEngine,
  destinations: FeedDestinations,
  logger: Logger,
): Promise<OldChangeFeed | undefined> {
  const all: [number, ChangeLogHead][] = [];
  for (let source = 0; source < partitionCount; source++) {
    const stored = await engine.get(tablePrefix(source, TABLES.changeHead));
    if (stored !== undefined) all.push([source, decode(changeHeadCodec, stored)]);
  }
  const [latest] = all
    .map(([, head]) => head)
    .sort((left, right) => right.revision - left.revision);
  if (latest === undefined) return undefined;
  const heads = new Map(
    all.filter(([, head]) => head.settings?.feedId === latest.settings?.feedId),
  );
  for (const [source, { sinks, start }] of heads) {
    for (const { name, position, plannedUpTo } of sinks) {
      if (name !== destinations.kafka && name !== destinations.export) continue;
      if (position.number < start.number) throw hasLost(name);
      if (plannedUpTo === undefined) continue;
      const file = `${source}-${`${position.number + 1}`.padStart(12, "0")}-*.parquet`;
      const text = "The change feed exports these changes again: delete this file if it exists";
      logger.warn(text, { destination: name, file });
    }
  }
  const lastNumber = Math.max(...all.map(([, head]) => changeLogEndPosition(head).number));
  return { latest, heads, lastNumber, destinations };
}

/**
 * Builds the error that refuses a resize because a feed destination has lost changes. A feed
 * position cannot express a gap in the middle of a partition.
 */
function hasLost(destination: string): ServerError {
  const field = "worker.snapshots.restore-partitions";
  return new ServerError(
    "INVALID_ARGUMENT",
    `In this backup, the change feed has lost changes that ${destination} had not got, so the ` +
      `number of partitions cannot change. Restore it without ${field}, ` +
      'run "stet change-feed skip-lost", make a new backup, and restore that one',
    { details: { field } },
  );
}

/**
 * Returns the temporary key prefix under which a new partition's feed changes are sorted before
 * they are renumbered. It cannot collide with the keys of numbered changes.
 */
function waitingPrefix(target: number): Uint8Array {
  return concat(tablePrefix(target, TABLES.change), Uint8Array.of(0xff));
}

/** Stages the changes of an old partition in their new partitions. */
export async function stageFeedChanges(transfer: RowTransfer, source: number, feed: OldChangeFeed) {
  const head = feed.heads.get(source);
  if (head === undefined) return;
  const upTo = (name: string | undefined) =>
    head.sinks.find((sink) => sink.name === name)?.position.number ?? 0;
  const [exported, published] = [upTo(feed.destinations.export), upTo(feed.destinations.kafka)];
  // Sort by the highest time seen so far, so that changes keep their order even if the clock
  // stepped back.
  let latestMs = 0;
  for await (const { value } of transfer.rows(source, TABLES.change)) {
    const row = decode(changeRowCodec, value);
    const { number, mark, origin = { partition: source, number, mark } } = row;
    latestMs = Math.max(latestMs, Math.floor(row.timeMs));
    const key = concat(
      waitingPrefix(transfer.targetOf(keyOf(row.change))),
      Uint8Array.of(number > exported ? 1 : 0),
      ...[latestMs, source, number].map(uint64Key),
      Uint8Array.of(number > published ? 1 : 0),
    );
    await transfer.put(key, encode(changeRowCodec, { ...row, origin }));
  }
}

function keyOf(change: FeedChange): bigint {
  if (change.kind === "completed") return partitionKeyOf(change.invocationId);
  return instancePartitionKey(change.instance);
}

/** Numbers the staged changes of a new partition, and writes the head of its feed. */
export async function mergeFeedChanges(transfer: RowTransfer, target: number, feed: OldChangeFeed) {
  const { latest, lastNumber, destinations } = feed;
  const settings = latest.settings && withNewShare(latest.settings, transfer);
  const start = { number: lastNumber, mark: 0 };
  const prefix = waitingPrefix(target);
  const stops: { export?: ChangePosition; kafka?: ChangePosition } = {};
  let segments: readonly ChangeSegment[] = [];
  let end: ChangePosition = start;
  for await (const { key, value } of scanRowsWithPrefix(transfer.to.engine, prefix)) {
    if (key[prefix.length] === 1) stops.export ??= end;
    if (key.at(-1) === 1) stops.kafka ??= end;
    const { change, timeMs: nowMs, origin } = decode(changeRowCodec, value);
    const row = { ...nextChangeRow(end, change, { nowMs, logIndex: origin?.mark ?? 0 }), origin };
    if (settings !== undefined) segments = countChangeInSegments(segments, row, settings);
    end = { number: row.number, mark: row.mark };
    const numbered = sequenceKey(tablePrefix(target, TABLES.change), row.number);
    await transfer.put(numbered, encode(changeRowCodec, row));
  }
  const sinks = (["kafka", "export"] as const).flatMap((kind) => {
    const name = destinations[kind];
    return name === undefined ? [] : { name, position: stops[kind] ?? end, plannedUpTo: undefined };
  });
  const head = { revision: latest.revision, settings, start, segments, sinks };
  await transfer.write((batch) => {
    batch.deleteRange(prefix, prefixEnd(prefix));
    batch.put(tablePrefix(target, TABLES.changeHead), encode(changeHeadCodec, head));
  });
}

/** Scales the size limit of each partition, so that all together keep as many bytes as before. */
function withNewShare(settings: ChangeLogSettings, { from, to }: RowTransfer): ChangeLogSettings {
  const bytesMax = Math.ceil((settings.bytesMax * from.partitionCount) / to.partitionCount);
  return { ...settings, bytesMax };
}

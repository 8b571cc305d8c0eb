/**
 * Computes the status of the whole change feed from the summary row (head) of each partition's
 * change log.
 */
import { formatDuration } from "#base/duration";
import type { Counter, Gauge } from "#base/metric";
import type { FeedDestinationStatus, FeedStatus } from "#core/api-types/change-feed";
import { type ChangeLogHead, changeLogEndPosition } from "#core/state-machine/index";
import { encodeFeedCursor } from "./cursor.ts";
import { findChangeSink } from "./feed-partitions.ts";
import { changeSinkNames, type FeedSettings } from "./settings.ts";

export interface FeedMetrics {
  readonly bytes: Gauge;
  readonly readers: Gauge;
  readonly delivered: { with(destination: string): Counter };
  readonly waiting: { with(destination: string): Gauge };
}

export function computeFeedStatus(
  settings: FeedSettings,
  heads: readonly ChangeLogHead[],
): FeedStatus {
  const { kafka, export: files, feedId } = settings;
  const names = changeSinkNames(settings);
  const starts = heads.flatMap(({ segments }) => segments[0]?.startMs ?? []);
  return {
    enabled: true,
    services: settings.services ?? null,
    retention: formatDuration(settings.retentionMs),
    max_bytes: settings.bytesMax,
    open_ingress: settings.isIngressOpen,
    changes: sum(heads, (head) => changeLogEndPosition(head).number - head.start.number),
    bytes: storedChangeBytes(heads),
    oldest_time: starts.length === 0 ? null : new Date(Math.min(...starts)).toISOString(),
    cursor: encodeFeedCursor({ feedId, positions: heads.map(changeLogEndPosition) }),
    kafka: kafka ? { ...kafka, ...destinationStatus(heads, names.kafka ?? "") } : null,
    export: files ? { ...files, ...destinationStatus(heads, files.destination) } : null,
  };
}

export function destinationStatus(
  heads: readonly ChangeLogHead[],
  name: string,
): FeedDestinationStatus {
  const reached = (head: ChangeLogHead): number => findChangeSink(head, name).position.number;
  const lost = sum(heads, (head) => Math.max(0, head.start.number - reached(head)));
  return {
    waiting: sum(heads, (head) => changeLogEndPosition(head).number - reached(head)) - lost,
    lost,
  };
}

export function storedChangeBytes(heads: readonly ChangeLogHead[]): number {
  return sum(heads, ({ segments }) => sum(segments, ({ bytes }) => bytes));
}

function sum<T>(items: readonly T[], numberOf: (item: T) => number): number {
  return items.reduce((total, item) => total + numberOf(item), 0);
}

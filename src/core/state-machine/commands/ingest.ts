import { acceptRequest } from "../accept-request.ts";
import type { CommandOf } from "../command.ts";
import { skipDuplicateRecord } from "../groups/record-order.ts";
import { keepsLineages, withSourceRecordLineage } from "../lineage.ts";
import { reply } from "../messages.ts";
import {
  highWatermarkAfter,
  LIST_SOURCE_STREAMS,
  lowWatermarkAfter,
  resumeOffsetOf,
  sourceStreamProgressOf,
  withWatermark,
} from "../producers.ts";
import type { Turn } from "../turn.ts";

const NO_CALLER = { sink: undefined, submission: undefined };

/**
 * Accepts the calls of a subscription's batch, except those whose offsets the partition has seen.
 */
export function applyIngest(turn: Turn, command: CommandOf<"ingest">): void {
  const { subscriptionId, epoch, stream, requestId } = command;
  const { producers } = turn.state;
  const progress = sourceStreamProgressOf(producers, command);
  if (progress === undefined) {
    reply(turn, requestId, { kind: "fenced" });
    return;
  }
  const { unseen, row } = progress;
  const hasLineages = keepsLineages(turn.state);
  if (unseen.length < command.calls.length) {
    const fresh = new Set(unseen);
    for (const call of command.calls) if (!fresh.has(call)) skipDuplicateRecord(turn, call.request);
  }
  for (const call of unseen) {
    acceptRequest(
      turn,
      hasLineages ? withSourceRecordLineage(command, call) : call.request,
      NO_CALLER,
    );
  }
  const offset = unseen.at(-1)?.offset;
  const raised = lowWatermarkAfter(command, progress.floor);
  const mark =
    offset === undefined ? progress.mark : highWatermarkAfter(command, progress.mark, offset);
  if (offset !== undefined || raised !== undefined) {
    producers.set(subscriptionId, {
      epoch,
      streams: offset === undefined ? row.streams : withWatermark(row.streams, mark),
      floors: withWatermark(row.floors, raised),
    });
  }
  const lowWatermark = raised ?? progress.floor;
  reply(turn, requestId, {
    kind: "ingested",
    takenCount: unseen.length,
    highestOffset: mark?.offset,
    resumeOffset: resumeOffsetOf(mark, lowWatermark?.offset),
    ...(lowWatermark?.landmark !== undefined && { landmark: lowWatermark.landmark }),
    ...(stream === LIST_SOURCE_STREAMS && {
      streams: [...row.streams, ...row.floors].map((each) => each.stream),
    }),
  });
}

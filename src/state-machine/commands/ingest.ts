import { acceptRequest } from "../accept-request.ts";
import type { CommandOf } from "../command.ts";
import { keepsLineages, withRecordLineage } from "../lineage.ts";
import { reply } from "../messages.ts";
import { markAfter, resumeOffsetOf, standingOf, withMark } from "../producers.ts";
import type { Turn } from "../turn.ts";

const NO_CALLER = { sink: undefined, submission: undefined };

/** Takes the calls of a subscription's batch, except those whose offsets it has seen. */
export function applyIngest(turn: Turn, command: CommandOf<"ingest">): void {
  const { subscriptionId, epoch, stream, generation, requestId } = command;
  const { producers } = turn.state;
  const standing = standingOf(producers, command);
  if (standing === undefined) {
    reply(turn, requestId, { kind: "fenced" });
    return;
  }
  const { unseen, row } = standing;
  const hasLineages = keepsLineages(turn.state);
  for (const call of unseen) {
    acceptRequest(turn, hasLineages ? withRecordLineage(command, call) : call.request, NO_CALLER);
  }
  const offset = unseen.at(-1)?.offset;
  const raised = (command.floor ?? -1) > (standing.floor ?? -1) ? command.floor : undefined;
  const mark = offset === undefined ? standing.mark : markAfter(command, standing.mark, offset);
  if (offset !== undefined || raised !== undefined) {
    const floor = raised === undefined ? undefined : { stream, generation, offset: raised };
    producers.set(subscriptionId, {
      epoch,
      streams: offset === undefined ? row.streams : withMark(row.streams, mark),
      floors: withMark(row.floors, floor),
    });
  }
  const highestOffset = mark?.offset;
  const resumeOffset = resumeOffsetOf(mark, raised ?? standing.floor);
  const takenCount = unseen.length;
  reply(turn, requestId, { kind: "ingested", takenCount, highestOffset, resumeOffset });
}

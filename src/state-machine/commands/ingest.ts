import { acceptRequest } from "../accept-request.ts";
import type { CommandOf } from "../command.ts";
import { reply } from "../messages.ts";
import { resumeOffsetOf, standingOf, withMark } from "../producers.ts";
import type { Turn } from "../turn.ts";

const NO_CALLER = { sink: undefined, submission: undefined };

/** Takes the calls of a subscription's batch, except those whose offsets it has seen. */
export function applyIngest(turn: Turn, command: CommandOf<"ingest">): void {
  const { subscriptionId, epoch, requestId } = command;
  const { producers } = turn.state;
  const standing = standingOf(producers, command);
  if (standing === undefined) {
    reply(turn, requestId, { kind: "fenced" });
    return;
  }
  const { unseen, row } = standing;
  for (const { request } of unseen) acceptRequest(turn, request, NO_CALLER);
  const offset = unseen.at(-1)?.offset;
  const raised = (command.floor ?? -1) > (standing.floor ?? -1) ? command.floor : undefined;
  if (offset !== undefined || raised !== undefined) {
    const streams = withMark(row.streams, command, offset);
    producers.set(subscriptionId, {
      epoch,
      streams,
      floors: withMark(row.floors, command, raised),
    });
  }
  const highestOffset = offset ?? standing.highestOffset;
  const resumeOffset = resumeOffsetOf(highestOffset, raised ?? standing.floor);
  const takenCount = unseen.length;
  reply(turn, requestId, { kind: "ingested", takenCount, highestOffset, resumeOffset });
}

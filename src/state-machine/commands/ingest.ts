import { acceptRequest } from "../accept-request.ts";
import type { CommandOf } from "../command.ts";
import { reply } from "../messages.ts";
import { standingOf } from "../producers.ts";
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
  const { unseen, otherStreams } = standing;
  for (const { request } of unseen) acceptRequest(turn, request, NO_CALLER);
  const offset = unseen.at(-1)?.offset;
  if (offset !== undefined) {
    const streams = [...otherStreams, { stream, generation, offset }];
    producers.set(subscriptionId, { epoch, streams });
  }
  const highestOffset = offset ?? standing.highestOffset;
  reply(turn, requestId, { kind: "ingested", takenCount: unseen.length, highestOffset });
}

import type { CommandOf } from "../command.ts";
import { reply } from "../messages.ts";
import { PRODUCER_LIST_ROW } from "../producers.ts";
import type { Turn } from "../turn.ts";

/**
 * Drops the offsets of subscriptions that were deleted or had a seek, which fences their late
 * batches.
 */
export function applyListProducers(turn: Turn, command: CommandOf<"list-producers">): void {
  const { producers: table } = turn.state;
  if (command.epoch > (table.rows.get(PRODUCER_LIST_ROW)?.epoch ?? 0)) {
    const epochs = new Map(command.producers.map((each) => [each.subscriptionId, each.epoch]));
    epochs.set(PRODUCER_LIST_ROW, command.epoch);
    for (const [id, { epoch }] of [...table.rows]) {
      // Drop the offsets of subscriptions that the list lacks. Keep those with a newer epoch than
      // the list: their records can arrive before the list that names them.
      if (!epochs.has(id) && epoch <= command.epoch) table.set(id, undefined);
    }
    for (const [id, epoch] of epochs) {
      if (epoch <= (table.rows.get(id)?.epoch ?? 0)) continue;
      table.set(id, { epoch, streams: [], floors: [] });
    }
  }
  reply(turn, command.requestId, { kind: "done" });
}

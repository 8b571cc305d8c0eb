/** How a request finds its stream, and how a stream ends. */
import type { InvocationId } from "#core/model/index";
import type { Timer } from "../command.ts";
import type { Turn } from "../turn.ts";
import { change, notFound, removeTimer, type StreamEdit, storeStream } from "./stream-edit.ts";
import { expiryOf, isExpired } from "./stream-rows.ts";
import { answer, failedWith, releaseWaiting, wakeWaiting } from "./waiting-reads.ts";

/** Removes a stream that has expired before its timer has fired. */
export function findStream(turn: Turn, id: InvocationId): StreamEdit | undefined {
  const head = turn.state.streams.head(id);
  if (head === undefined) return undefined;
  const edit = { turn, id, head };
  if (!isExpired(head, turn.nowMs)) return edit;
  removeStream(edit);
  return undefined;
}

/** Ends a change: answers the handlers that wait for it, and stores it. */
export function finishEdit(edit: StreamEdit): void {
  wakeWaiting(edit);
  storeStream(edit);
}

export function removeStream(edit: StreamEdit): void {
  const { turn, id, head } = edit;
  for (const each of head.waiting) answer(turn, each, failedWith(notFound(head)));
  removeTimer(edit);
  turn.state.streams.removeChunks(id, head.start.position, head.end.position);
  turn.state.streams.putHead(id, undefined);
}

/** A stream that was used since its timer was set gets the next one. */
export function fireStreamTimer(turn: Turn, timer: Timer & { readonly kind: "stream" }): void {
  const edit = findStream(turn, timer.streamId);
  if (edit?.head.timerMs !== timer.timeMs) return;
  if (expiryOf(edit.head) <= turn.nowMs) {
    // Invocations keep it.
    releaseWaiting(edit, turn.nowMs);
    change(edit, { touchedAtMs: turn.nowMs });
  }
  change(edit, { timerMs: 0 });
  storeStream(edit);
}

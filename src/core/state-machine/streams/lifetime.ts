/** Looks up, expires and removes streams. */
import type { InvocationId } from "#core/model/index";
import type { Timer } from "../command.ts";
import type { Turn } from "../turn.ts";
import {
  changeStreamHead,
  removeStreamTimer,
  type StreamEdit,
  storeStream,
  streamNotFoundRefusal,
} from "./stream-edit.ts";
import { isStreamExpired, streamExpiresAtMs } from "./stream-rows.ts";
import {
  endOldWaitingReads,
  refusalToFailure,
  respondToCaller,
  wakeWaitingReads,
} from "./waiting-reads.ts";

/**
 * Loads a stream for editing. If it has expired before its timer fired, removes it and returns
 * undefined.
 */
export function findStream(turn: Turn, id: InvocationId): StreamEdit | undefined {
  const head = turn.state.streams.head(id);
  if (head === undefined) return undefined;
  const edit = { turn, id, head };
  if (!isStreamExpired(head, turn.nowMs)) return edit;
  removeStream(edit);
  return undefined;
}

/**
 * Completes an edit: responds to the handlers that wait for new messages, and stores the stream.
 */
export function finishStreamEdit(edit: StreamEdit): void {
  wakeWaitingReads(edit);
  storeStream(edit);
}

export function removeStream(edit: StreamEdit): void {
  const { turn, id, head } = edit;
  for (const each of head.waiting)
    respondToCaller(turn, each, refusalToFailure(streamNotFoundRefusal(head)));
  removeStreamTimer(edit);
  turn.state.streams.removeChunks(id, head.start.position, head.end.position);
  turn.state.streams.putHead(id, undefined);
}

/**
 * Handles a stream's expiry timer. If the stream was used since the timer was set, sets a new
 * timer.
 */
export function fireStreamTimer(turn: Turn, timer: Timer & { readonly kind: "stream" }): void {
  const edit = findStream(turn, timer.streamId);
  if (edit?.head.timerMs !== timer.timeMs) return;
  if (streamExpiresAtMs(edit.head) <= turn.nowMs) {
    // The stream's retention has passed, but invocations still use it, so extend its life.
    endOldWaitingReads(edit, turn.nowMs);
    changeStreamHead(edit, { touchedAtMs: turn.nowMs });
  }
  changeStreamHead(edit, { timerMs: 0 });
  storeStream(edit);
}

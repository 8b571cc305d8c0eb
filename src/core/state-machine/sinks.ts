/**
 * Stores and answers the callers that wait for a result (sinks), in pages. Any number of callers
 * may wait for one invocation or promise, but one record must do bounded work.
 */
import type { InvocationId, InvocationResult, ResponseSink } from "#core/model/index";
import { type ResultForSinks, sendResultToSink, sendThroughOutbox } from "./messages.ts";
import type { Turn } from "./turn.ts";

/** An entry in a list of waiting callers that refers to a stored page of further callers. */
export type SinkPage = Extract<ResponseSink, { readonly kind: "page" }>;

/**
 * An entry in a list of waiting callers that is an actual caller, not a reference to a page of
 * callers.
 */
export type DirectSink = Exclude<ResponseSink, SinkPage>;

/** The most waiting callers that one row stores, and that one log record responds to. */
export const SINKS_MAX = 64;
/**
 * The most bytes of results that one log record sends to waiting callers, unless it responds to
 * only one caller.
 */
const ANSWER_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Adds a waiting caller to a list. A full list is stored as a separate page, and the new list
 * starts with a reference to that page.
 */
export function addSink(
  turn: Turn,
  sinks: readonly ResponseSink[],
  added: DirectSink,
): readonly ResponseSink[] {
  if (sinks.length >= SINKS_MAX) return [storeSinkPage(turn, sinks), added];
  // Drop the client requests that an earlier leader received, since those clients no longer wait.
  const waiting = sinks.filter((sink) => sink.kind !== "request" || sink.epoch === turn.epoch);
  return [...waiting, added];
}

/** Stores sinks in a separate row, and returns the sink that refers to it. */
export function storeSinkPage(turn: Turn, sinks: readonly ResponseSink[]): SinkPage {
  const page = turn.state.nextSequence();
  turn.state.sinkPages.add(page, sinks);
  return { kind: "page", page };
}

/** Sends the result to all waiting callers: to some now, and to the rest in later records. */
export function respondToAllSinks(
  turn: Turn,
  sinks: readonly ResponseSink[],
  from: ResultForSinks,
): void {
  const answersMax = answersOfOneRecord(from.result);
  for (let i = 0; i < sinks.length; i++) {
    if (i === answersMax) {
      sendResultToSink(turn, storeSinkPage(turn, sinks.slice(i)), from);
      return;
    }
    sendResultToSink(turn, sinks[i] as ResponseSink, from);
  }
}

/** Sends the result to the waiting callers of a stored page, and removes the page. */
export function respondToSinkPage(turn: Turn, page: number, from: ResultForSinks): void {
  const sinks = turn.state.sinkPages.get(page);
  turn.state.sinkPages.delete(page);
  respondToAllSinks(turn, sinks, from);
}

/**
 * Removes a page without answering its sinks. Pages that it refers to are removed in later records.
 */
export function dropSinkPage(turn: Turn, targetId: InvocationId, page: number): void {
  const sinks = turn.state.sinkPages.get(page);
  turn.state.sinkPages.delete(page);
  for (const sink of sinks) if (sink.kind === "page") dropSinkPageLater(turn, targetId, sink.page);
}

/** Removes a page in a later record. */
export function dropSinkPageLater(turn: Turn, targetId: InvocationId, page: number): void {
  sendThroughOutbox(turn, {
    kind: "answer-page",
    targetId,
    page,
    target: undefined,
    result: undefined,
  });
}

function answersOfOneRecord(result: InvocationResult): number {
  const { length } = result.kind === "success" ? result.value : result.failure.message;
  const fitting = Math.floor(ANSWER_BYTES_MAX / Math.max(1, length));
  return Math.min(SINKS_MAX, Math.max(1, fitting));
}

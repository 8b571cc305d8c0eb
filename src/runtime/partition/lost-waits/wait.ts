import type { InvocationId, ResponseSink } from "#core/model/index";

/** An entry of an invocation that has no result yet, which another invocation is to bring. */
export interface Wait {
  readonly callerId: InvocationId;
  /** Run of the caller. */
  readonly incarnation: number;
  /** Entries of its journal: whatever happens to the caller adds one. */
  readonly journalLength: number;
  readonly completionId: number;
  readonly calleeId: InvocationId;
}

/** Names the receiver of a result: the same text for the waiting entry and for its sink. */
export function nameOf({
  callerId,
  completionId,
}: Pick<Wait, "callerId" | "completionId">): string {
  return `${callerId}/${completionId}`;
}

/** As `nameOf`; undefined for a client, and for those on a page. */
export function nameOfSink(sink: ResponseSink): string | undefined {
  if (sink.kind !== "invocation") return undefined;
  return nameOf({ callerId: sink.invocationId, completionId: sink.completionId });
}

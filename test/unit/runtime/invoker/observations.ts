import type { AttemptEvent } from "#core/model/index";
import { restate, type Start } from "#fixtures/restate-protocol";
import type { FakeNode } from "./fake-node.ts";

/** Asks for an acknowledgement. */
export const REQUIRES_ACK = 0x8000;

/** Kinds of events, in order. */
export function kindsOf(events: readonly AttemptEvent[]): string[] {
  return events.map(({ kind }) => kind);
}

/** The Start message of the newest stream. */
export function startOf(node: FakeNode): Start {
  const [start] = node.stream.sent;
  if (start?.type !== 0) throw new Error("the first message is not Start");
  return restate.StartMessage.decode(start.body);
}

/** The cause of the last event, which must be a failed attempt. */
export function failureOf(node: FakeNode) {
  const event = node.events.at(-1);
  if (event?.kind !== "fail-attempt") throw new Error(`last event is ${event?.kind}`);
  const { failure, documentedCode, ...related } = event.cause;
  return { code: failure.code, message: failure.message, documentedCode, ...related };
}

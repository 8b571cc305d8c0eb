/** What a client knows after a call that was not answered. */
import type { Outcome as Answer } from "../failover/client.ts";
import type { Outcome } from "./history.ts";

/** Nothing but a refused connection is certain to have had no effect. */
export function outcomeWithoutAnswer(answer: Exclude<Answer, { kind: "answered" }>): Outcome {
  if (answer.kind === "timedOut") return { kind: "unknown", reason: "the client gave up" };
  if (answer.reason.includes("ECONNREFUSED")) return { kind: "failed" };
  return { kind: "unknown", reason: answer.reason };
}

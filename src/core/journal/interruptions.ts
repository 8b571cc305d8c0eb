/** Says why an attempt ended without the results of its running steps, which then start again. */
import { type AttemptFailure, failureOf } from "#core/model/index";

/** The cause `error` stands for a failure of the handler, and for all others that have no name. */
export type FailureCause = "error" | "connection" | "timeout" | "shutdown" | "node-lost";

/**
 * The failures that a node records about another node or itself. They use none of the retries. They
 * are stored unencrypted, and a new leader knows them by their text, which so must not change.
 */
export const NODE_STOPPED = nodeFailure(
  "NODE_STOPPED",
  "the node stopped before the step had ended, since its shutdown-timeout was up",
);
export const NODE_LOST = nodeFailure(
  "NODE_LOST",
  "the node that ran the attempt crashed, was killed or lost contact with the cluster",
);

function nodeFailure(documentedCode: string, message: string): AttemptFailure {
  return {
    failure: failureOf(503, message),
    documentedCode,
    relatedCommandIndex: undefined,
    relatedCommandName: undefined,
    relatedCommandType: undefined,
  };
}

export function failureCauseOf({ documentedCode, failure }: AttemptFailure): FailureCause {
  switch (documentedCode) {
    case NODE_STOPPED.documentedCode:
      return "shutdown";
    case NODE_LOST.documentedCode:
      return "node-lost";
    case "RT0010":
    case "CRASHES_WORKER":
      return "connection";
    case "RT0001":
      // Restate has the same code for a lack of memory.
      return failure.message.includes("abort timeout") ? "timeout" : "error";
    default:
      return "error";
  }
}

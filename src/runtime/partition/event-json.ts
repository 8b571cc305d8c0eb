import { type AttemptFailure, futureToJson } from "#core/model/index";
import type { JournalEvent } from "#core/state-machine/index";

/** Returns a journal event as JSON, in Restate's format. */
export function journalEventJson(event: JournalEvent): string {
  switch (event.kind) {
    case "transient-error":
      return JSON.stringify({ ty: "TransientError", ...failureJson(event.cause) });
    case "paused": {
      const { cause } = event;
      const lastFailure = cause === undefined ? undefined : failureJson(cause);
      return JSON.stringify({ ty: "Paused", last_failure: lastFailure });
    }
    case "suspended":
      return JSON.stringify({ ty: "Suspended", awaiting_on: futureToJson(event.awaiting) });
  }
}

function failureJson(cause: AttemptFailure) {
  const { failure } = cause;
  return {
    error_code: failure.code,
    error_message: failure.message,
    error_stacktrace: failure.stacktrace || undefined,
    restate_doc_error_code: cause.documentedCode,
    related_command_index: cause.relatedCommandIndex,
    related_command_name: cause.relatedCommandName || undefined,
    related_command_type: cause.relatedCommandType,
  };
}

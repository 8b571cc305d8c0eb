import type { HandlerType, Retention } from "#core/model/index";
import type { HandlerOptions } from "#runtime/schema/index";

/** The inputs that decide how long a new invocation is retained. */
export interface RetentionInputs {
  readonly handlerType: HandlerType;
  readonly options: HandlerOptions;
  readonly hasIdempotencyKey: boolean;
}

/** Returns how long the result and the journal of a new invocation are retained. */
export function retentionOf({
  handlerType,
  options,
  hasIdempotencyKey,
}: RetentionInputs): Retention {
  const { journalRetentionMs } = options;
  const completionMs =
    handlerType === "workflow"
      ? options.workflowCompletionRetentionMs
      : hasIdempotencyKey
        ? options.idempotencyRetentionMs
        : journalRetentionMs;
  return { completionMs, journalMs: Math.min(journalRetentionMs, completionMs) };
}

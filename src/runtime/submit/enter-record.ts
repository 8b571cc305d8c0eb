/** How a record of any numbered source becomes a call, or is refused. */

import type { ErrorCode } from "#core/errors/index";
import type { RecordProgress, RecordStream } from "#runtime/calls/record-stream";
import type { CallAddress } from "./enter-call.ts";
import { IngressError } from "./ingress-error.ts";
import { shuttingDown } from "./routing-failure.ts";

/** Longest text of a refusal: it may repeat what the record says, and answers hold many. */
const MESSAGE_CHARACTERS_MAX = 1_000;

/** A record that will have no effect. */
export interface RefusedRecord {
  readonly offset: number;
  readonly code: ErrorCode;
  readonly message: string;
}

/** A refusal as the producer hears of it. */
export function refusedRecord(offset: number, { code, message }: IngressError): RefusedRecord {
  return { offset, code, message: message.slice(0, MESSAGE_CHARACTERS_MAX) };
}

/** Stet refuses these for the record's own sake. Sent again, it would hold up all others. */
const FINAL_CODES: readonly ErrorCode[] = ["KEY_DESTROYED", "INVALID_ARGUMENT", "LIMIT_EXCEEDED"];

/** Undefined for an error that ends the stream, whose sender then repeats the record. */
export function finalRefusalOf(offset: number, error: unknown): RefusedRecord | undefined {
  const isFinal = error instanceof IngressError && FINAL_CODES.includes(error.code);
  return isFinal ? refusedRecord(offset, error) : undefined;
}

/** What becomes of the records; when the node is about to stop, no more are taken. */
export async function* progressOf(
  stream: RecordStream<RefusedRecord>,
  stopping: AbortSignal,
): AsyncGenerator<RecordProgress<RefusedRecord>> {
  const stop = (): void => stream.stop(shuttingDown());
  stopping.addEventListener("abort", stop);
  if (stopping.aborted) stop();
  try {
    yield* stream.progress();
  } finally {
    stopping.removeEventListener("abort", stop);
  }
}

/** What keeps the order of its calls; plain services have none. */
export function orderKeyOf({ entry, key, scope = "" }: CallAddress): string | undefined {
  const { service, serviceType } = entry.plainTarget;
  return serviceType === "service" ? undefined : JSON.stringify([service, scope, key]);
}

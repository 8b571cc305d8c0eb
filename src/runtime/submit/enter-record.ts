/** Helpers for turning an ingested record, such as a Kafka message, into a call, or refusing it. */

import type { ErrorCode } from "#core/errors/index";
import type { RecordStream, RecordStreamProgress } from "#runtime/calls/record-stream";
import type { CallAddress } from "./enter-call.ts";
import { IngressError } from "./ingress-error.ts";
import { shuttingDownError } from "./routing-failure.ts";

/**
 * The maximum length of a refusal's message. A message may quote the record, and one response holds
 * many refusals.
 */
const MESSAGE_CHARACTERS_MAX = 1_000;

/** An ingested record that was refused, and so has no effect. */
export interface RefusedRecord {
  readonly offset: number;
  readonly code: ErrorCode;
  readonly message: string;
}

/** Converts an error into the refusal that the producer receives. */
export function refusedRecord(offset: number, { code, message }: IngressError): RefusedRecord {
  return { offset, code, message: message.slice(0, MESSAGE_CHARACTERS_MAX) };
}

/**
 * Error codes for which an ingested record is refused for good. The record itself causes them, so
 * retrying it would only block all later records.
 */
const FINAL_CODES: readonly ErrorCode[] = ["KEY_DESTROYED", "INVALID_ARGUMENT", "LIMIT_EXCEEDED"];

/**
 * Returns the refusal of an ingested record if the error is not retryable. Returns undefined for
 * any other error, which ends the ingest stream so that the sender retries the record.
 */
export function findFinalRecordRefusal(offset: number, error: unknown): RefusedRecord | undefined {
  const isFinal = error instanceof IngressError && FINAL_CODES.includes(error.code);
  return isFinal ? refusedRecord(offset, error) : undefined;
}

/**
 * Yields the outcomes of the records in an ingest stream. Stops accepting records when the node
 * begins to shut down.
 */
export async function* recordOutcomesOf(
  stream: RecordStream<RefusedRecord>,
  stopping: AbortSignal,
): AsyncGenerator<RecordStreamProgress<RefusedRecord>> {
  const stop = (): void => stream.stop(shuttingDownError());
  stopping.addEventListener("abort", stop);
  if (stopping.aborted) stop();
  try {
    yield* stream.progress();
  } finally {
    stopping.removeEventListener("abort", stop);
  }
}

/** Returns the key within which calls must keep their order, or undefined for a plain service. */
export function orderKeyOf({ entry, key, scope = "" }: CallAddress): string | undefined {
  const { service, serviceType } = entry.plainTarget;
  return serviceType === "service" ? undefined : JSON.stringify([service, scope, key]);
}

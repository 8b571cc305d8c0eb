/** How a record of any numbered source becomes a call, or is refused. */

import type { ErrorCode } from "#core/errors/index";
import type { RecordProgress, RecordStream, SourceRecord } from "#runtime/calls/record-stream";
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

/** A record as the call that it stands for. */
export interface RecordedCall {
  readonly address: CallAddress;
  readonly byteCount: number;
  /** Enters the call; from `prepareCall`. */
  readonly submit: SourceRecord["submit"];
}

/**
 * Makes a call of a record, and checks all of it.
 *
 * @throws what does not concern this record alone
 */
export function readRecord(offset: number, read: () => RecordedCall): SourceRecord | RefusedRecord {
  try {
    const { address, byteCount, submit } = read();
    return { offset, orderKey: orderKeyOf(address), byteCount, submit };
  } catch (error) {
    if (!(error instanceof IngressError) || error.isRetryable) throw error;
    return refusedRecord(offset, error);
  }
}

/** A refusal as the producer hears of it. */
export function refusedRecord(offset: number, { code, message }: IngressError): RefusedRecord {
  return { offset, code, message: message.slice(0, MESSAGE_CHARACTERS_MAX) };
}

/** For a record that its partition will never take: sent again, it would hold up all others. */
export function finalRefusalOf(offset: number, error: unknown): RefusedRecord | undefined {
  const isFinal =
    error instanceof IngressError &&
    (error.code === "KEY_DESTROYED" || error.code === "INVALID_ARGUMENT");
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
function orderKeyOf({ entry, key, scope = "" }: CallAddress): string | undefined {
  const { service, serviceType } = entry.plainTarget;
  return serviceType === "service" ? undefined : JSON.stringify([service, scope, key]);
}

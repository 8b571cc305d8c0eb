/** Builds the call for a subscription's record, with the same checks as for any other call. */

import { type InvocationRequest, SERVICE_BUCKET_COUNT } from "#core/model/index";
import type { HandlerEntry } from "#runtime/calls/handler-cache";
import { checkLimitKey } from "#runtime/calls/scope-checks";
import type { CallEntryPoint } from "#runtime/calls/ways-in";
import { admitCall, type CallEntryContext } from "#runtime/submit/enter-call";
import { buildCallOrThrow, unwrapFlowCheck } from "#runtime/submit/flow-refusal";
import { findTraceParent } from "#runtime/submit/header-fields";
import { IngressError, invalidArgument } from "#runtime/submit/ingress-error";
import type { StreamRecord } from "./source.ts";

/**
 * Keys are limited because they become part of row keys. An HTTP request line allows about the same
 * length.
 */
const KEY_LENGTH_MAX = 16 * 1024;
const HEADERS_MAX = 10_000;
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export interface SourceCallContext extends Omit<CallEntryContext, "partitions"> {
  readonly recordBytesMax: number;
}

export interface SourceCallInput {
  readonly subscriptionId: string;
  readonly wayIn: CallEntryPoint;
  readonly entry: HandlerEntry;
  readonly record: StreamRecord;
  /**
   * True if the subscription, rather than the record, names the service to call. Only then is a
   * private service allowed.
   */
  readonly isChosen: boolean;
}

/** Returns the approximate size of a record in the log. */
export function bytesOfRecord({ payload, key, headers }: StreamRecord): number {
  let bytes = payload.length + (key?.length ?? 0);
  for (const [name, value] of headers) bytes += name.length + value.length;
  return bytes;
}

/**
 * Builds the invocation request for a record. The same record always maps to the same partition.
 * Input rules do not apply, since records have no content type.
 *
 * @throws IngressError if the record cannot become a call
 */
export function requestOfRecord(
  { subscriptionId, wayIn, entry, record, isChosen }: SourceCallInput,
  entrance: SourceCallContext,
): InvocationRequest {
  const { offset, headers, payload, scope } = record;
  const bytes = bytesOfRecord(record);
  if (bytes > entrance.recordBytesMax) {
    const text = `the record has ${bytes} bytes; the limit is ${entrance.recordBytesMax}`;
    throw new IngressError("PAYLOAD_TOO_LARGE", text);
  }
  if (headers.length > HEADERS_MAX) {
    const text = `the record has ${headers.length} headers; the limit is ${HEADERS_MAX}`;
    throw new IngressError("HEADERS_TOO_LARGE", text);
  }
  const ignoresKey = record.target === undefined && entry.plainTarget.serviceType === "service";
  const key = ignoresKey ? undefined : textOf(record.key);
  const givenKey = textOf(record.idempotencyKey);
  const address = { entry, key, scope, idempotencyKey: givenKey, mayBePrivate: isChosen };
  const { target } = admitCall(address, entrance);
  const call = {
    wayIn,
    target,
    headers,
    payload,
    limitKey: unwrapFlowCheck(checkLimitKey(record.limitKey, target.scope)),
    idempotencyKey: givenKey ?? record.uniqueId,
    mayMissOutcome: false,
    bucket: offset % SERVICE_BUCKET_COUNT,
  };
  const { id, idempotencyKey, retention, flow } = buildCallOrThrow(entry, call, entrance);
  const own = record.traceParent === undefined ? [] : ["traceparent", record.traceParent];
  const given = findTraceParent([
    ...own,
    ...headers.flatMap(([name, value]) => [name.toLowerCase(), value]),
  ]);
  const { tracer } = entrance;
  return {
    id,
    target,
    headers,
    payload,
    idempotencyKey,
    limitKey: call.limitKey,
    executionTimeMs: record.startMs,
    retention,
    invokedBy: { kind: "subscription", subscriptionId },
    traceParent: tracer ? tracer.enter({ id, target, traceParent: given }) : given,
    flow,
  };
}

function textOf(key: Uint8Array | string | undefined): string | undefined {
  if (key !== undefined && key.length > KEY_LENGTH_MAX) {
    throw invalidArgument(`a key of the record is longer than ${KEY_LENGTH_MAX} bytes`);
  }
  if (typeof key !== "object") return key;
  try {
    return UTF8.decode(key);
  } catch {
    throw invalidArgument("the key of the record is not valid UTF-8");
  }
}

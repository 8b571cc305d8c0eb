/** Turns the records of an ingestion stream into calls, for Stet's stream and for Restate's. */
import type { RecordStream } from "#runtime/calls/record-stream";
import {
  admitCall,
  buildCallCommand,
  type CallCommand,
  requireSubmitted,
  submitCall,
} from "#runtime/submit/enter-call";
import { orderKeyOf, type RefusedRecord, refusedRecord } from "#runtime/submit/enter-record";
import { IngressError } from "#runtime/submit/ingress-error";
import { RecordGate, withRecordPosition } from "#runtime/submit/record-gate";
import { rethrowAsIngressError } from "#runtime/submit/routing-failure";
import type { RouteEnvironment } from "../http/environment.ts";
import type { IngressRequest } from "../http/ingress-request.ts";
import { isLateRetry, joinEarlierTry, RETRY_AGE_HEADER, readNumberHeader } from "../late-retry.ts";
import { CALL_METADATA_NAMES } from "./call-metadata.ts";
import { buildCallContent, type ResolvedGrpcCall } from "./invoke-handler.ts";

/**
 * The request in which a producer streams records, with the ingress's dependencies and settings.
 */
export interface IngestionRequest {
  readonly request: IngressRequest;
  readonly environment: RouteEnvironment;
}

/** Validates the records of one stream in order, and submits the valid records as calls. */
export class IngestedRecordSubmitter {
  readonly #stream: Pick<RecordStream<unknown>, "add" | "drain">;
  readonly #source: IngestionRequest;
  readonly #gate: RecordGate;
  /** If the request has no such number, its `stet-retry-age` applies to all records. */
  readonly #retriedOffset: number;
  readonly #retryAgeMs: number | undefined;

  /** @throws IngressError if the metadata of a retry is unreadable */
  constructor(stream: Pick<RecordStream<unknown>, "add" | "drain">, source: IngestionRequest) {
    this.#stream = stream;
    this.#source = source;
    const { headers } = source.request.exchange;
    this.#retriedOffset = readNumberHeader(headers, CALL_METADATA_NAMES.retriedOffset) ?? Infinity;
    this.#retryAgeMs = readNumberHeader(headers, RETRY_AGE_HEADER);
    const { leaders, clock } = source.environment;
    this.#gate = new RecordGate(leaders, clock, { mayReuseOffsets: true });
  }

  /**
   * Processes one record, and resolves when the stream can take the next. Resolves with the refusal
   * if the record is refused.
   *
   * @throws any error that is not specific to this record
   */
  async take(
    { producer, offset }: { readonly producer: string; readonly offset: number },
    read: () => ResolvedGrpcCall,
  ): Promise<RefusedRecord | undefined> {
    const { request: outer, environment } = this.#source;
    let call: ResolvedGrpcCall;
    let command: CallCommand;
    try {
      call = read();
      const admitted = admitCall(call, environment, call.keyLocation);
      command = buildCallCommand(admitted, buildCallContent(outer, call, environment), environment);
    } catch (error) {
      if (!(error instanceof IngressError) || error.isRetryable) throw error;
      return refusedRecord(offset, error);
    }
    const gate = this.#gate;
    if (gate.mayRefuse(command.request)) {
      if (gate.followsRecent(command.request)) await this.#stream.drain();
      const refusal = await gate
        .findRefusal(command.request)
        .catch((error: unknown) => rethrowAsIngressError(error, "invoke"));
      if (refusal !== undefined) return refusedRecord(offset, refusal);
    }
    const request = withRecordPosition(
      command.request,
      gate.admit(command.request, producer, offset),
    );
    const isLate = offset <= this.#retriedOffset && isLateRetry(this.#retryAgeMs, command);
    const send = () =>
      isLate
        ? joinEarlierTry(command, environment, undefined)
        : submitCall({ ...command, request }, environment);
    const enter = () => environment.admission?.enterRecords(1)?.then(send) ?? send();
    const submit = () => enter().then((reply) => requireSubmitted(reply));
    const byteCount = call.payload.length;
    await this.#stream.add({ offset, orderKey: orderKeyOf(call), byteCount, submit });
    return undefined;
  }
}

/**
 * The gRPC method `Ingest`: a producer streams in records, each of which becomes a call, and
 * receives progress reports.
 */
import { ByteReader, WireFormatError } from "#base/byte-reader";
import { RecordStream, type RecordStreamProgress } from "#runtime/calls/record-stream";
import {
  findFinalRecordRefusal,
  type RefusedRecord,
  recordOutcomesOf,
  refusedRecord,
} from "#runtime/submit/enter-record";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError, invalidArgument } from "#runtime/submit/ingress-error";
import { type CallMessage, type OptionalFields, resolveCallMessage } from "./call-message.ts";
import { CALL_METADATA_NAMES, type CallMetadata, readCallMetadata } from "./call-metadata.ts";
import { IngestedRecordSubmitter, type IngestionRequest } from "./ingested-call.ts";
import { ingressMessageCodec } from "./ingress-message.ts";
import type { OversizedMessageHandler } from "./message-stream.ts";

type Record = OptionalFields<{ offset: number; call: CallMessage }>;
const requestMessage = ingressMessageCodec<{ producer: string; record: Record }>("IngestRequest");
const progressMessage = ingressMessageCodec<RecordStreamProgress<RefusedRecord>>("IngestResponse");

/**
 * Accepts records, and streams back their progress.
 *
 * @throws IngressError
 */
export async function* ingestRecords(
  read: (onTooLarge: OversizedMessageHandler) => AsyncGenerator<Uint8Array>,
  source: IngestionRequest,
): AsyncGenerator<Uint8Array> {
  const option = findHeader(source.request.exchange.headers, CALL_METADATA_NAMES.endAtLimit);
  const endsAtLimit = option !== undefined && option !== "false";
  let isAtLimit = false;
  const stream = new RecordStream({}, (offset, error) => {
    const refusal = findFinalRecordRefusal(offset, error);
    if (!endsAtLimit || refusal?.code !== "LIMIT_EXCEEDED") return refusal;
    // The stream ends with the error, so no later record of the key overtakes this one.
    isAtLimit = true;
    return undefined;
  });
  void new RecordReader(stream, source).run(read);
  try {
    for await (const progress of recordOutcomesOf(stream, source.environment.stopping)) {
      yield progressMessage.encode(progress);
    }
  } catch (error) {
    if (isAtLimit)
      for await (const last of stream.lastProgress()) yield progressMessage.encode(last);
    throw error;
  }
}

/** Reads the messages of a producer, and adds their records to the stream. */
class RecordReader {
  readonly #stream: RecordStream<RefusedRecord>;
  readonly #source: IngestionRequest;
  readonly #intake: IngestedRecordSubmitter;
  #producer: string | undefined;
  #metadata: CallMetadata | undefined;
  #lastOffset = -1;

  constructor(stream: RecordStream<RefusedRecord>, source: IngestionRequest) {
    this.#stream = stream;
    this.#source = source;
    this.#intake = new IngestedRecordSubmitter(stream, source);
  }

  async run(
    read: (onTooLarge: OversizedMessageHandler) => AsyncGenerator<Uint8Array>,
  ): Promise<void> {
    try {
      const messages = read((beginning) => this.#refuseTooLarge(beginning));
      for await (const message of messages) {
        const { producer, record } = requestMessage.decode(message);
        this.#producer ??= named(producer);
        if (record !== undefined) await this.#take(record, this.#producer);
      }
      named(this.#producer);
      this.#stream.end();
    } catch (error) {
      this.#stream.fail(error);
    }
  }

  async #take({ offset = 0, call = {} }: Record, producer: string): Promise<void> {
    if (!Number.isSafeInteger(offset)) {
      throw invalidArgument("an offset is 2^53 or more");
    }
    if (offset <= this.#lastOffset) {
      throw invalidArgument(`offset ${offset} follows ${this.#lastOffset}: offsets have to rise`);
    }
    this.#lastOffset = offset;
    const { request, environment } = this.#source;
    const { headers } = request.exchange;
    const refused = await this.#intake.take({ producer, offset }, () => {
      // Ignore an idempotency key in the gRPC metadata: all records of the stream would share it,
      // and be deduplicated into one call.
      this.#metadata ??= { ...readCallMetadata(headers), idempotencyKey: undefined };
      const understood = resolveCallMessage(call, this.#metadata, environment);
      const isRun = understood.entry.plainTarget.handlerType === "workflow";
      // Treat an empty idempotency key as absent: many clients send "" for a field that is not set.
      const given = understood.idempotencyKey || undefined;
      const idempotencyKey = given ?? (isRun ? undefined : `${producer}/${offset}`);
      return { ...understood, wayIn: "ingest", idempotencyKey, isSend: true, delay: undefined };
    });
    if (refused !== undefined) await this.#stream.refuse(offset, refused);
  }

  /**
   * Refuses only the oversized record, so that the stream continues. If the record's offset cannot
   * be determined, the stream fails.
   */
  async #refuseTooLarge(beginning: Uint8Array): Promise<void> {
    const { requestBytesMax: bytesMax } = this.#source.environment;
    const offset = offsetIn(beginning) ?? 0;
    if (this.#producer === undefined || offset <= this.#lastOffset) {
      const text = `the record behind offset ${this.#lastOffset} has more than ${bytesMax} bytes`;
      throw new IngressError("PAYLOAD_TOO_LARGE", text);
    }
    this.#lastOffset = offset;
    const text = `the record has more than ${bytesMax} bytes, which is ingress.request-size-limit`;
    const error = new IngressError("PAYLOAD_TOO_LARGE", text);
    await this.#stream.refuse(offset, refusedRecord(offset, error));
  }
}

/** @throws IngressError if the producer's name is missing or empty */
function named(producer: string | undefined): string {
  if (producer !== undefined && producer !== "") return producer;
  throw invalidArgument("the first request has to name the producer");
}

/**
 * The protobuf tags at the start of an encoded record: first the tag of the `Record` field, then
 * the tag of its offset.
 */
const RECORD_TAG = 0x12;
const OFFSET_TAG = 0x08;

/**
 * Reads the offset from the first bytes of a record. Returns undefined if they do not contain it.
 */
function offsetIn(beginning: Uint8Array): number | undefined {
  const reader = new ByteReader(beginning);
  try {
    if (reader.readVarint() !== RECORD_TAG) return undefined;
    reader.readVarint();
    return reader.readVarint() === OFFSET_TAG ? reader.readVarint() : undefined;
  } catch (error) {
    if (error instanceof WireFormatError) return undefined;
    throw error;
  }
}

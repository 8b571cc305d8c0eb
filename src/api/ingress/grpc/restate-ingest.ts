/**
 * Implements the stream through which Restate's integrations push records. It differs from Stet's
 * `Ingest`: a record that is sent again runs again, and the first invalid record ends the stream.
 */

import type { ErrorCode } from "#core/errors/index";
import { protoCodecOf } from "#core/messages/message";
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import { RecordStream } from "#runtime/calls/record-stream";
import { type RefusedRecord, recordOutcomesOf } from "#runtime/submit/enter-record";
import { IngressError, invalidArgument } from "#runtime/submit/ingress-error";
import type { RouteEnvironment } from "../http/environment.ts";
import type { OptionalFields } from "./call-message.ts";
import { IngestedRecordSubmitter, type IngestionRequest } from "./ingested-call.ts";
import { clientMessageCodec } from "./ingress-message.ts";
import type { ResolvedGrpcCall } from "./invoke-handler.ts";

/** Path of the only method of Restate's ingestion service. */
export const RESTATE_INGEST_PATH = "/dev.restate.ingress.ingestion.v1.IngestionSvc/Ingest";

/**
 * Initial flow-control window: the bytes that a client may send unacknowledged. The first response
 * grants it.
 */
const FIRST_WINDOW_BYTES = 98_304;
/** Values of the error kind enum in Restate's ingestion protocol. */
const PROTOCOL_VIOLATION = 2;
const TARGET_NOT_FOUND = 3;
const BAD_REQUEST = 4;

/**
 * The target for ingested records that do not name their own. Each `defaults` message from the
 * client replaces the previous defaults.
 */
type Defaults = OptionalFields<{
  scope: string;
  limitKey: string;
  service: string;
  handler: string;
  key: string;
}>;
type Invocation = Defaults &
  OptionalFields<{ offset: number; idempotencyKey: string; payload: Uint8Array }>;
type Request = OptionalFields<{ start: object; defaults: Defaults; invocation: Uint8Array }>;
type Problem = OptionalFields<{ offset: number; kind: number; message: string }>;
type Response = OptionalFields<{
  lastCommitted: number;
  ack: OptionalFields<{ incrementBytes: number }>;
  error: Problem;
}>;

const PACKAGE = "dev.restate.ingress.ingestion.v1";
const requestMessage = clientMessageCodec(protoCodecOf<Request>(`${PACKAGE}.IngestRequest`));
const invocationMessage = clientMessageCodec(protoCodecOf<Invocation>(`${PACKAGE}.Invocation`));
const responseMessage = protoCodecOf<Response>(`${PACKAGE}.IngestResponse`);

/** Accepts records, and acknowledges them once they are durable. */
export async function* ingestAsRestate(
  messages: AsyncGenerator<Uint8Array>,
  source: IngestionRequest,
): AsyncGenerator<Uint8Array> {
  const stream = new RecordStream<never>();
  const reader = new RecordReader(stream, source);
  void reader.run(messages);
  let lastCommitted: number | undefined;
  let windowBytes = FIRST_WINDOW_BYTES;
  for await (const { committedOffset } of recordOutcomesOf(stream, source.environment.stopping)) {
    lastCommitted = committedOffset;
    const incrementBytes = windowBytes + reader.forget(committedOffset);
    yield responseMessage.encode({ lastCommitted, ack: { incrementBytes } });
    windowBytes = 0;
  }
  const { problem: error } = reader;
  yield responseMessage.encode({
    lastCommitted,
    ...(error === undefined ? { ack: {} } : { error }),
  });
}

/** Reads the messages of an integration, up to the first invalid record. */
class RecordReader {
  /** The error that ended the stream. All records before it were accepted, and none after it. */
  problem: Problem | undefined;
  readonly #stream: RecordStream<never>;
  readonly #source: IngestionRequest;
  readonly #intake: IngestedRecordSubmitter;
  /**
   * The producer name for this stream's records. It is random, so that every stream counts as a new
   * producer with its own offsets.
   */
  readonly #name: string;
  /** Sizes of the unacknowledged records, in offset order. */
  readonly #sizes: { readonly offset: number; readonly bytes: number }[] = [];
  #isStarted = false;
  #defaults: Defaults | undefined;
  #lastOffset = -1;

  constructor(stream: RecordStream<never>, source: IngestionRequest) {
    this.#stream = stream;
    this.#source = source;
    this.#intake = new IngestedRecordSubmitter(stream, source);
    this.#name = Buffer.from(source.environment.random.nextBytes(12)).toString("hex");
  }

  async run(messages: AsyncGenerator<Uint8Array>): Promise<void> {
    try {
      for await (const message of messages) {
        this.problem = await this.#take(requestMessage.decode(message));
        if (this.problem !== undefined) break;
      }
      this.#stream.end();
    } catch (error) {
      this.#stream.fail(error);
    }
  }

  /** Drops the records up to the committed offset, and returns their total size. */
  forget(committedOffset = -1): number {
    let sum = 0;
    while (this.#sizes[0] !== undefined && this.#sizes[0].offset <= committedOffset) {
      sum += this.#sizes.shift()?.bytes ?? 0;
    }
    return sum;
  }

  /**
   * Processes one message. Resolves when the stream can take the next record, with the error if
   * this message is invalid.
   */
  async #take({ start, defaults, invocation }: Request): Promise<Problem | undefined> {
    if (start !== undefined && this.#isStarted) return violation("Unexpected Start message");
    if (start === undefined && !this.#isStarted) return violation("Expecting Start message");
    this.#isStarted = true;
    this.#defaults = defaults ?? this.#defaults;
    if (invocation === undefined) return undefined;
    const read = invocationMessage.decode(invocation);
    const { offset = 0 } = read;
    if (!Number.isSafeInteger(offset)) throw badRequest("an offset is 2^53 or more");
    if (offset <= this.#lastOffset) return violation("offset value violation");
    this.#lastOffset = offset;
    // Store the record's size before submitting it, because the record may be committed before
    // `take` resolves.
    this.#sizes.push({ offset, bytes: invocation.length });
    const refused = await this.#intake.take({ producer: this.#name, offset }, () =>
      callOf(read, this.#defaults, this.#source.environment),
    );
    return refused && problemOf(refused);
  }
}

/** Builds the error for a client that breaks the order of messages. */
function violation(text: string): Problem {
  const message = `Protocol violation: ${text}`;
  return { kind: PROTOCOL_VIOLATION, message };
}

/**
 * Builds the call for a record, and takes the fields that it leaves out from the stream's defaults.
 * @throws IngressError with the message that Restate's integrations expect
 */
function callOf(
  { idempotencyKey, payload = EMPTY_BODY, ...own }: Invocation,
  defaults: Defaults | undefined,
  { handlers }: RouteEnvironment,
): ResolvedGrpcCall {
  const service = own.service ?? defaults?.service;
  const handler = own.handler ?? defaults?.handler ?? "";
  const key = own.key ?? defaults?.key;
  const scope = own.scope ?? defaults?.scope;
  const limitKey = own.limitKey ?? defaults?.limitKey;
  if (service === undefined) throw badRequest("Missing service key");
  const known = handlers.service(service);
  if (known === undefined)
    throw new IngressError("SERVICE_NOT_FOUND", `Unknown service ${service}`);
  const entry = handlers.handler(known, handler);
  if (entry === undefined) {
    const text = `Unknown service handler ${service}/${handler}`;
    throw new IngressError("HANDLER_NOT_FOUND", text);
  }
  const { serviceType, handlerType } = entry.plainTarget;
  if (key === undefined && serviceType !== "service")
    throw badRequest("Missing required service key");
  if (key !== undefined && serviceType === "service") throw badRequest("Unexpected service key");
  if (idempotencyKey !== undefined && handlerType === "workflow") {
    throw badRequest("Unexpected idempotency key for the handler type");
  }
  const mode = { isSend: true, delay: undefined, keyLocation: "key" };
  return { entry, key, scope, limitKey, idempotencyKey, payload, ...mode, wayIn: "restate-ingest" };
}

function badRequest(text: string): IngressError {
  return invalidArgument(text);
}

const NOT_FOUND: ReadonlySet<ErrorCode> = new Set(["SERVICE_NOT_FOUND", "HANDLER_NOT_FOUND"]);

function problemOf({ offset, code, message }: RefusedRecord): Problem {
  const location = `for invocation at offset ${offset}`;
  return NOT_FOUND.has(code)
    ? {
        offset,
        kind: TARGET_NOT_FOUND,
        message: `Invocation target not found ${location}: ${message}`,
      }
    : { offset, kind: BAD_REQUEST, message: `Bad request ${location}: ${message}` };
}

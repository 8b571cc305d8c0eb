/** Handles `PUT`, `POST` and `DELETE` for streams. */
import {
  formatOffset,
  isJsonStream,
  JSON_STREAM_TYPE,
  readJsonMessages,
  type StreamMessages,
  type StreamOutcome,
  type StreamProducer,
  type StreamRefusal,
  type StreamSuccess,
  type StreamWrite,
  streamBytesOf,
  streamPathOf,
} from "#core/model/index";
import { ATTEMPT_STATE_HEADER } from "#core/service-protocol/index";
import {
  EMPTY_BODY,
  type IngressResponse,
  type ServerExchange,
} from "#platform/listener/server-exchange";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError, invalidArgument } from "#runtime/submit/ingress-error";
import { readBoundedBody } from "../http/ingress-request.ts";
import { emptyResponse, jsonResponse } from "../http/responses.ts";
import type { ParsedStreamRequest } from "./stream-access.ts";
import type { IngressStreamOptions } from "./stream-options.ts";
import {
  readAttemptStartHeader,
  readContentType,
  readExpiryHeaders,
  readProducerHeaders,
  readStreamClosedHeader,
  readStreamSeqHeader,
  refuseStreamForkHeaders,
} from "./write-headers.ts";

const HOST = /^[\w.:[\]-]{1,260}$/;
/**
 * A header with the highest possible producer epoch, sent to a producer that may no longer write.
 * Some producers retry every 403 with the next epoch, forever. No epoch follows this one, so that
 * retry gets a 400 and the producer stops.
 */
const LAST_EPOCH = ["producer-epoch", `${Number.MAX_SAFE_INTEGER}`];

/**
 * Serves writes to streams. Its methods reject with `IngressError`, or with the `ServerError`s of
 * `StreamService`.
 */
export class StreamWriteHandler {
  readonly #options: IngressStreamOptions;

  constructor(options: IngressStreamOptions) {
    this.#options = options;
  }

  async create(request: ParsedStreamRequest): Promise<IngressResponse> {
    const { headers } = request.exchange;
    refuseStreamForkHeaders(headers);
    const contentType = readContentType(headers) ?? "application/octet-stream";
    const settings = {
      contentType,
      closes: readStreamClosedHeader(headers),
      ...readExpiryHeaders(headers),
    };
    const messages = messagesOf(await this.#readBody(request.exchange), contentType);
    const done = await this.#write(request, { kind: "create", messages, ...settings });
    const answer = ["content-type", contentType, ...endHeaders(done)];
    if (done.isNew) answer.push("location", locationOf(request));
    return { status: done.isNew ? 201 : 200, headers: answer, body: EMPTY_BODY };
  }

  async append(request: ParsedStreamRequest, draft: string | undefined): Promise<IngressResponse> {
    const { headers } = request.exchange;
    const [producer, order, closes] = [
      readProducerHeaders(headers),
      readStreamSeqHeader(headers),
      readStreamClosedHeader(headers),
    ];
    if (draft !== undefined && closes) {
      const text = "A draft cannot close its stream: flush the producer, and let the handler close";
      throw new IngressError("ROLE_INSUFFICIENT", text, producer && LAST_EPOCH);
    }
    const body = await this.#readBody(request.exchange);
    const contentType = body.length === 0 ? "" : requireContentType(headers, draft);
    const messages = messagesOf(body, contentType);
    if (messages === undefined && (body.length > 0 || !closes)) {
      throw invalidArgument("an append needs at least one message, or Stream-Closed: true");
    }
    const write = {
      kind: "append",
      contentType,
      messages,
      closes,
      order,
      producer,
      draft,
    } as const;
    const done = await this.#write(request, write, producer);
    const answer = endHeaders(done);
    // A refusal would fail the steps of handlers that mean to outlast a cancellation.
    if (draft !== undefined && this.#options.drafts.noteAppend(request.target.address, draft)) {
      answer.push(ATTEMPT_STATE_HEADER, "cancelled");
    }
    if (producer === undefined) return { status: 204, headers: answer, body: EMPTY_BODY };
    answer.push("producer-epoch", `${producer.epoch}`, "producer-seq", `${done.sequence}`);
    const status = done.isNew && messages !== undefined ? 200 : 204;
    return { status, headers: answer, body: EMPTY_BODY };
  }

  /**
   * Begins a draft (the uncommitted writes of one run of a step), and responds with its id and the
   * path to append to.
   */
  async begin(request: ParsedStreamRequest, writer: string): Promise<IngressResponse> {
    const { address } = request.target;
    const attemptMs = readAttemptStartHeader(request.exchange.headers);
    const { draft } = requireSuccess(await this.#options.service.begin(address, writer, attemptMs));
    if (draft === undefined) {
      // The libraries take this status for a failure of the run, which may be tried again.
      const text = "This draft has ended, probably since a later run of its step has begun";
      throw new IngressError("PARTITION_UNAVAILABLE", text);
    }
    const token = this.#options.signingKeys.sign({ kind: "draft", ...address, draft });
    const answer = jsonResponse({ id: draft, path: `${streamPathOf(address)}?token=${token}` });
    return { ...answer, headers: [...answer.headers, "cache-control", "no-store"] };
  }

  async delete(request: ParsedStreamRequest): Promise<IngressResponse> {
    await this.#write(request, { kind: "delete" });
    return emptyResponse(204);
  }

  async #write({ target }: ParsedStreamRequest, write: StreamWrite, producer?: StreamProducer) {
    const { service, metrics } = this.#options;
    const outcome = requireSuccess(await service.write(target.address, write), producer);
    const bytes = streamBytesOf(write);
    if (outcome.isNew && bytes > 0) metrics.onAppended(bytes);
    return outcome;
  }

  #readBody(exchange: ServerExchange): Uint8Array | Promise<Uint8Array> {
    const { appendBytesMax } = this.#options;
    const text = `an append can have at most ${appendBytesMax} bytes (streams.max-append-size)`;
    return readBoundedBody(exchange, appendBytesMax, text);
  }
}

function requireSuccess(outcome: StreamOutcome, producer?: StreamProducer): StreamSuccess {
  if (outcome.kind !== "refused") return outcome;
  throw new IngressError(outcome.code, outcome.message, refusalHeaders(outcome, producer));
}

function requireContentType(headers: readonly string[], draft: string | undefined): string {
  const type = readContentType(headers);
  if (type === undefined) throw invalidArgument("an append needs the Content-Type of its stream");
  if (draft === undefined || isJsonStream(type)) return type;
  // Refuse a wrong content type with 400, not the usual 409, which a producer would mistake for a
  // gap in its sequence numbers.
  throw invalidArgument(`a draft takes only the Content-Type ${JSON_STREAM_TYPE}`);
}

function messagesOf(body: Uint8Array, contentType: string): StreamMessages | undefined {
  if (body.length === 0) return undefined;
  if (!isJsonStream(contentType)) return { data: body, count: 1 };
  const messages = readJsonMessages(body);
  if (typeof messages === "string") throw invalidArgument(messages);
  return messages.count === 0 ? undefined : messages;
}

function endHeaders({ end, isClosed }: Pick<StreamSuccess, "end" | "isClosed">): string[] {
  const headers = ["stream-next-offset", formatOffset(end)];
  if (isClosed) headers.push("stream-closed", "true");
  return headers;
}

function refusalHeaders(refusal: StreamRefusal, producer: StreamProducer | undefined): string[] {
  const { code, end, expected = 0 } = refusal;
  if (end !== undefined) return endHeaders({ end, isClosed: true });
  if (producer === undefined) return [];
  if (code === "STREAM_PRODUCER_FENCED") return ["producer-epoch", `${expected}`];
  if (code === "STREAM_WRITER_ENDED") return LAST_EPOCH;
  if (code !== "STREAM_PRODUCER_GAP") return [];
  return ["producer-expected-seq", `${expected}`, "producer-received-seq", `${producer.sequence}`];
}

/**
 * Returns the stream's full URL if the request has a Host header, and otherwise (as over HTTP/2)
 * only the path.
 */
function locationOf({ exchange: { headers, connection }, target }: ParsedStreamRequest): string {
  const [path, host = ""] = [streamPathOf(target.address), findHeader(headers, "host")];
  if (!HOST.test(host)) return path;
  const isSecure = connection.isEncrypted || findHeader(headers, "x-forwarded-proto") === "https";
  return `${isSecure ? "https" : "http"}://${host}${path}`;
}

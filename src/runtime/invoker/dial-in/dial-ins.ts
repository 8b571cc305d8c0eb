/**
 * Serves deployments that nodes cannot connect to. Their handlers dial in to a node, and receive
 * requests over those streams.
 */

import { systemScheduler } from "#async/timers";
import type { ResponseGuard } from "#platform/listener/streamed-response";
import { ResendingTransport } from "../transport/resending-transport.ts";
import {
  type RequestStream,
  type StreamHandlers,
  type Transport,
  TransportError,
  type TransportRequest,
  type TransportStats,
} from "../transport/transport.ts";
import { DialInExchange } from "./exchange.ts";
import { DIAL_IN_UPLOAD_BYTES_MAX, dialInPartCodec } from "./part.ts";
import { ResponsePieces } from "./pieces.ts";
import { RequestDispatcher } from "./request-dispatcher.ts";
import { isHeartbeat, ResponsePartReader } from "./response-part-reader.ts";

/** Time that a request waits for handlers, since they may be about to reconnect. */
const WAIT_MS = 5_000;
/** Maximum of requests that wait for the handlers of one name. */
const WAITING_MAX = 10_000;

/**
 * If a dial-in stream breaks after more than this many bytes, the error suggests a proxy's request
 * size limit as the cause. A handler that splits its response never sends this much.
 */
const PROXY_BYTES_MIN = 1.1 * DIAL_IN_UPLOAD_BYTES_MAX;

/** Identifies a stream that a handler process has opened to this node. */
export interface DialInIdentity {
  /** The name under which the deployment is registered. */
  readonly name: string;
  /** Distinguishes the processes of one deployment name. Handlers may leave it empty. */
  readonly process: string;
  /**
   * Random name of this stream. Separate requests that carry pieces of the response refer to it.
   * Older handlers send none.
   */
  readonly stream?: string | undefined;
}

/** Identifies the piece of a response that a separate request carries. */
export interface ResponsePieceId {
  /** Name of the stream to whose response the piece belongs. */
  readonly stream: string;
  readonly number: number;
}

/**
 * The dialled-in handlers of one node, by deployment name. Matches the invoker's requests with the
 * streams that those handlers have opened.
 */
export class DialIns {
  readonly #dispatchers = new Map<string, RequestDispatcher>();
  /** Pending response pieces, by stream name. */
  readonly #pieces = new Map<string, ResponsePieces>();
  #isRetired = false;

  /**
   * Ends the streams that wait for a request, and accepts no new ones. Requests in progress
   * continue.
   */
  retire(): void {
    this.#isRetired = true;
    for (const dispatcher of this.#dispatchers.values()) dispatcher.dismiss();
  }

  /**
   * Carries one request over a stream that handlers have opened.
   * @param answers parts of the response, as the handlers send them
   * @param signal aborts when the handlers disconnect
   * @param setGuard gets the guard that the server asks before it writes the request's parts
   * @returns parts of the request
   */
  async *carry(
    { name, process, stream }: DialInIdentity,
    answers: AsyncIterator<Uint8Array>,
    signal: AbortSignal,
    setGuard: (guard: ResponseGuard) => void,
  ): AsyncGenerator<Uint8Array> {
    if (this.#isRetired || signal.aborted) return;
    const dispatcher = this.#dispatcherOf(name);
    const idle = new AbortController();
    const endWait = (): void => idle.abort("over");
    signal.addEventListener("abort", endWait, { once: true });
    const taken = dispatcher.take(process, idle.signal);
    const waiting = new ResponsePartReader(answers);
    yield* waiting.echoBeatsUntil(taken);
    // Handlers withdraw a stream by declining before it has a request.
    endWait();
    const exchange = await taken;
    if (exchange === undefined) return;
    setGuard((hasRest) => exchange.guardWrite(hasRest));
    const pieces = new ResponsePieces();
    if (stream !== undefined) this.#pieces.set(stream, pieces);
    try {
      if (!signal.aborted) yield* carryOver(exchange, { answers: waiting, pieces }, signal);
      // The handlers disconnected before they saw the request, so offer it again.
      else if (!exchange.isOver) this.#offer(name, exchange);
    } finally {
      if (stream !== undefined) this.#pieces.delete(stream);
      pieces.close();
      dispatcher.release(process, exchange);
    }
  }

  /**
   * Receives one piece of a long response, which the handler sends as a separate request. The piece
   * is read when the response's dial-in stream refers to it.
   * @returns an empty message as confirmation, or nothing if that stream has ended or is on another
   *   node
   */
  async *takePiece(
    { stream, number }: ResponsePieceId,
    parts: AsyncIterator<Uint8Array>,
  ): AsyncGenerator<Uint8Array> {
    const pieces = this.#pieces.get(stream);
    if (pieces === undefined) return;
    const isRead = pieces.add(number, parts);
    yield dialInPartCodec.encode({});
    await isRead;
  }

  /** True if handlers have dialled in to this node under a name, however busy they are. */
  isConnected(name: string): boolean {
    return this.#dispatchers.get(name)?.hasProcesses === true;
  }

  /** Returns a transport to the handlers that dial in under a name. */
  transportTo(name: string): Transport {
    const offer = (exchange: DialInExchange): void => this.#offer(name, exchange);
    return new ResendingTransport(new DialInTransport(offer, this.#dispatcherOf(name)));
  }

  #offer(name: string, exchange: DialInExchange): void {
    const dispatcher = this.#dispatcherOf(name);
    if (dispatcher.give(exchange)) return;
    const { requests } = dispatcher;
    if (requests.size >= WAITING_MAX) {
      exchange.fail(new TransportError("QUEUE_FULL", `Too many requests wait for '${name}'`));
      return;
    }
    requests.add(exchange);
    this.#limitWait(name, exchange);
  }

  /**
   * Fails a request that no dialled-in handler takes in time. If the handlers are just busy, the
   * request keeps waiting: the invoker sees it in `streamsQueued`, and frees a stream.
   */
  #limitWait(name: string, exchange: DialInExchange): void {
    const dispatcher = this.#dispatcherOf(name);
    systemScheduler.after(WAIT_MS, () => {
      if (!dispatcher.requests.has(exchange)) return;
      if (dispatcher.isBusy && !exchange.isOver) return this.#limitWait(name, exchange);
      dispatcher.requests.delete(exchange);
      const text = `No handlers have dialled in as '${name}' to this node`;
      exchange.fail(new TransportError("CONNECT_FAILED", text, { retrySafe: true }));
    });
  }

  /**
   * Returns the dispatcher of a deployment name, and creates it if needed. Dispatchers are never
   * removed, since names come only from registered deployments and from handlers that have the
   * secret.
   */
  #dispatcherOf(name: string): RequestDispatcher {
    const known = this.#dispatchers.get(name);
    if (known !== undefined) return known;
    const fresh = new RequestDispatcher();
    this.#dispatchers.set(name, fresh);
    return fresh;
  }
}

async function* carryOver(
  exchange: DialInExchange,
  { answers, pieces }: { readonly answers: ResponsePartReader; readonly pieces: ResponsePieces },
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const lose = (): void => {
    exchange.fail(new TransportError("CONNECTION_LOST", describeLoss(answers.receivedBytes)));
  };
  signal.addEventListener("abort", lose, { once: true });
  takeAnswers(answers, exchange, pieces).catch(lose);
  for await (const part of exchange.outgoing()) yield dialInPartCodec.encode(part);
}

function describeLoss(receivedBytes: number): string {
  const text = "The handlers that have dialled in do not answer, or have left";
  if (receivedBytes < PROXY_BYTES_MIN) return text;
  return (
    `${text}, after ${receivedBytes} bytes of a response. If a proxy stands before the node, let ` +
    "it take requests of any size (nginx: client_max_body_size 0)"
  );
}

async function takeAnswers(
  answers: ResponsePartReader,
  exchange: DialInExchange,
  pieces: ResponsePieces,
): Promise<void> {
  for (let next = await answers.next(); next.done !== true; next = await answers.next()) {
    if (isHeartbeat(next.value)) {
      exchange.echoBeat();
      continue;
    }
    const part = dialInPartCodec.decode(next.value);
    if (part.piece === undefined) await exchange.receive(part);
    else await takePiece(pieces.read(part.piece), exchange);
  }
  // The stream closed before the response was complete.
  if (!exchange.isOver) throw new Error("The handlers have left");
}

/**
 * Passes the data of one piece of a response, which arrives as a separate request, to the exchange.
 * @throws Error if the piece is truncated
 */
async function takePiece(
  parts: AsyncIterable<Uint8Array>,
  exchange: DialInExchange,
): Promise<void> {
  for await (const bytes of parts) {
    const { data, isEnd } = dialInPartCodec.decode(bytes);
    if (isEnd === true) return;
    if (data !== undefined) await exchange.receive({ data });
  }
  throw new Error("A piece of the response is cut off");
}

class DialInTransport implements Transport {
  readonly #offer: (exchange: DialInExchange) => void;
  readonly #dispatcher: RequestDispatcher;
  readonly #open = new Set<DialInExchange>();

  constructor(offer: (exchange: DialInExchange) => void, dispatcher: RequestDispatcher) {
    this.#offer = offer;
    this.#dispatcher = dispatcher;
  }

  open(request: TransportRequest, handlers: StreamHandlers): RequestStream {
    const exchange = new DialInExchange(request, handlers, () => {
      this.#open.delete(exchange);
      this.#dispatcher.requests.delete(exchange);
    });
    this.#open.add(exchange);
    // Defer the offer, since no callback may run synchronously inside `open`.
    process.nextTick(() => {
      if (!exchange.isOver) this.#offer(exchange);
    });
    return exchange;
  }

  async close(): Promise<void> {
    for (const exchange of [...this.#open]) {
      exchange.fail(new TransportError("TRANSPORT_CLOSED", "Transport is closed"));
    }
  }

  stats(): TransportStats {
    return {
      connections: 0,
      connecting: 0,
      connectionsOpenedTotal: 0,
      streamsActive: Math.max(0, this.#open.size - this.#dispatcher.requests.size),
      streamsQueued: this.#dispatcher.requests.size,
      workers: () => this.#dispatcher.workers(),
    };
  }
}

import type { Client, Metadata } from "@grpc/grpc-js";
import { backoffMs } from "#async/backoff";
import { sleep } from "#async/sleep";
import { systemScheduler } from "#async/timers";
import { dialInPartCodec } from "#runtime/invoker/index";
import { createNodeGrpcClient } from "./node-client.ts";
import type { NodeRoute } from "./node-route.ts";
import type { DialInStream } from "./offered-streams.ts";

/**
 * An extra gRPC request that carries one piece of a long response. The node that awaits the
 * response has accepted it.
 */
export interface OpenResponsePiece {
  readonly number: number;
  readonly request: DialInStream;
  /** Resolves when the node has read the whole piece, or has cancelled it. */
  readonly isRead: Promise<void>;
}

const PATH = "/stet.deployment.v1.DialIn/Continue";
/**
 * The most attempts to reach the node that awaits a response. Load balancers route some requests,
 * or whole connections, to other nodes.
 */
const TRIES_MAX = 20;
const TRIES_PER_CONNECTION = 4;
/**
 * The timeout for opening an extra request, for which a proxy may have no capacity. After two
 * timeouts, the response continues on its original stream.
 */
const TRY_MS_MAX = 5_000;
const TRYING_MS_MAX = 10_000;
const BACKOFF = { firstMs: 2, maxMs: 500 };
/** The connection closes after this long without a request. */
const IDLE_MS = 10_000;

/**
 * Opens the extra gRPC requests that carry the pieces of a long response to the node that awaits
 * it. It uses a separate connection, since the dial-in connection may be at its stream limit.
 */
export class ResponsePieceOpener {
  readonly #route: NodeRoute;
  readonly #metadata: Metadata;
  #client: Client | undefined;
  /** The ends of the requests that are open. */
  readonly #ends = new Set<Promise<void>>();
  #count = 0;

  constructor(route: NodeRoute, metadata: Metadata) {
    this.#route = route;
    this.#metadata = metadata;
  }

  /**
   * Opens a request for the next piece of a response. Resolves with `undefined` if no attempt
   * reaches the node that awaits the response.
   *
   * @param signal cancels the request, even after it has opened
   */
  async open(stream: string, signal: AbortSignal): Promise<OpenResponsePiece | undefined> {
    const untilMs = performance.now() + TRYING_MS_MAX;
    for (let tries = 1; tries <= TRIES_MAX && performance.now() < untilMs; tries++) {
      if (signal.aborted) return undefined;
      this.#client ??= createNodeGrpcClient(this.#route, {
        "grpc.client_idle_timeout_ms": IDLE_MS,
      });
      const client = this.#client;
      const piece = await this.#try(client, stream, signal);
      if (piece !== undefined) return piece;
      if (tries % TRIES_PER_CONNECTION === 0 && this.#client === client) this.closeConnection();
      await sleep(systemScheduler, backoffMs(BACKOFF, tries), signal);
    }
    return undefined;
  }

  /** Closes the current connection once its requests have ended. A later piece opens another. */
  closeConnection(): void {
    const client = this.#client;
    this.#client = undefined;
    void Promise.all(this.#ends).then(() => client?.close());
  }

  #try(
    client: Client,
    stream: string,
    signal: AbortSignal,
  ): Promise<OpenResponsePiece | undefined> {
    this.#count += 1;
    const number = this.#count;
    const metadata = this.#metadata.clone();
    metadata.set("stet-stream", stream);
    metadata.set("stet-piece", String(number));
    const request: DialInStream = client.makeBidiStreamRequest(
      PATH,
      dialInPartCodec.encode,
      dialInPartCodec.decode,
      metadata,
    );
    const cancel = (): void => request.cancel();
    signal.addEventListener("abort", cancel, { once: true });
    const tooLate = setTimeout(cancel, TRY_MS_MAX);
    request.on("data", () => clearTimeout(tooLate));
    const isRead = new Promise<void>((resolve) => {
      request.on("status", () => {
        clearTimeout(tooLate);
        signal.removeEventListener("abort", cancel);
        this.#ends.delete(isRead);
        resolve();
      });
    });
    this.#ends.add(isRead);
    request.on("error", () => undefined);
    return new Promise((resolve) => {
      request.on("data", () => resolve({ number, request, isRead }));
      void isRead.then(() => resolve(undefined));
    });
  }
}

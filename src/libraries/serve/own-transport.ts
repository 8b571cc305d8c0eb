import type { Socket } from "node:net";
import { ByteBudget } from "#async/byte-budget";
import { ChurningMap } from "#base/churning-map";
import { Http2Server } from "#platform/http2-server/http2-server";
import { LightRequest, LightResponse } from "./light-streams.ts";
import { coreCreatedBy } from "./sdk-cores.ts";
import type { RequestHandler, WorkerTransport } from "./worker-transport.ts";

/** This is high because a proxy may put all calls on one connection, and calls await each other. */
const STREAMS_MAX = 100_000;
/** Flow control bounds what each stream buffers, and nodes limit the size of messages. */
const ANY_BYTES = Number.POSITIVE_INFINITY;
/**
 * A worker leaves timeouts to the nodes, and waits as long as a timer can. It would otherwise blame
 * a node for the time in which a step has blocked the event loop.
 */
const WAIT_MS = 2 ** 31 - 1;

/** Serves the SDK's handler with our HTTP/2 server. */
export class OwnTransport implements WorkerTransport {
  readonly requests = new ChurningMap<number, LightRequest>();
  readonly #server: Http2Server;
  #nextKey = 0;

  constructor(handler: RequestHandler, workerName: string) {
    this.#server = new Http2Server({
      onExchange: (exchange) => {
        const request = new LightRequest(exchange);
        const key = this.#nextKey++;
        this.requests.set(key, request);
        exchange.onClosed = () => {
          this.requests.delete(key);
          request.emitClose();
        };
        const response = new LightResponse(exchange, workerName);
        response.core = coreCreatedBy(() => handler(request as never, response as never));
      },
      bodies: { requestBytesMax: ANY_BYTES, budget: new ByteBudget(ANY_BYTES) },
      answers: new ByteBudget(ANY_BYTES),
      concurrentStreamsMax: STREAMS_MAX,
      clock: { nowMs: Date.now },
      waits: { idleMs: WAIT_MS, drainMs: WAIT_MS, readingMs: WAIT_MS },
    });
  }

  accept(socket: Socket, first: Buffer): void {
    this.#server.accept(socket, first, undefined);
  }

  refuseRequests(): void {
    this.#server.refuseStreams();
  }
}

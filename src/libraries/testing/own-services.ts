import type { Clock } from "#base/clock";
import { errorMessage } from "#base/error-message";
import {
  type createTransport,
  type RequestStream,
  type StreamHandlers,
  type Transport,
  TransportError,
  type TransportRequest,
} from "#runtime/invoker/index";
import type { EndpointOptions } from "./api.ts";
import { offsetFromMockedDateMs, runWithTestDate } from "./handler-clock.ts";
import { withTransportHooks } from "./interrupted-transport.ts";
import type { SdkCopy } from "./sdk-copies.ts";
import { shiftCommandTime } from "./shifted-times.ts";

type Handler = (request: Request) => Promise<Response>;

/** The URI under which in-process services are registered. Nothing connects to it. */
const OWN_SERVICES = "http://services-of-this-test/";

/**
 * Returns a transport factory that reaches in-process services without a socket, and other
 * deployments through `create`. The services of each copy of the SDK form one deployment.
 *
 * @param clock the clock that in-process handlers see
 */
export function connectInProcessServices(
  copies: readonly SdkCopy[],
  options: Omit<EndpointOptions, "services">,
  { clock, create }: { readonly clock: Clock; readonly create: typeof createTransport },
): { readonly uris: readonly string[]; readonly connect: typeof createTransport } {
  // If the test mocks `Date`, handlers do not see the server's clock, so shift the times of their
  // sleeps.
  const rewrite = (frame: Buffer) => shiftCommandTime(frame, offsetFromMockedDateMs(clock));
  const own = new Map(
    copies.map(({ sdk, services }, index) => {
      const handler = sdk.createEndpointHandler({ ...options, services, bidirectional: true });
      const uri = index === 0 ? OWN_SERVICES : `http://services-of-this-test-${index + 1}/`;
      return [uri, withTransportHooks(() => new OwnTransport(handler, clock), { rewrite })];
    }),
  );
  return {
    uris: [...own.keys()],
    connect: (address, settings) => (own.get(address.uri) ?? create)(address, settings),
  };
}

class OwnTransport implements Transport {
  readonly #handler: Handler;
  readonly #clock: Clock;
  readonly #streams = new Set<OwnStream>();

  constructor(handler: Handler, clock: Clock) {
    this.#handler = handler;
    this.#clock = clock;
  }

  open(request: TransportRequest, handlers: StreamHandlers): RequestStream {
    const stream = runWithTestDate(
      this.#clock,
      () => new OwnStream(this.#handler, request, handlers),
    );
    this.#streams.add(stream);
    void stream.ended.then(() => this.#streams.delete(stream));
    return stream;
  }

  async close(): Promise<void> {
    const error = new TransportError("TRANSPORT_CLOSED", "Transport is closed");
    for (const stream of this.#streams) stream.fail(error);
  }

  stats(): ReturnType<Transport["stats"]> {
    return {
      connections: 0,
      connecting: 0,
      streamsActive: this.#streams.size,
      streamsQueued: 0,
      connectionsOpenedTotal: 0,
    };
  }
}

/** One request to an in-process handler. */
class OwnStream implements RequestStream {
  readonly bufferedBytes = 0;
  readonly ended: Promise<void>;
  readonly #handlers: StreamHandlers;
  /** Signals to the handler that its attempt is over, as a closed connection would. */
  readonly #abort = new AbortController();
  /**
   * Holds a reference to the request: if it were garbage-collected, aborting `#abort` would no
   * longer fire the request's signal.
   */
  readonly #request: Request;
  #body: ReadableStreamDefaultController<Uint8Array> | undefined;
  #reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
  #isOver = false;
  #paused: PromiseWithResolvers<void> | undefined;

  constructor(
    handler: Handler,
    { method, path, ...request }: TransportRequest,
    handlers: StreamHandlers,
  ) {
    this.#handlers = handlers;
    const body = new ReadableStream<Uint8Array>({
      start: (controller) => {
        this.#body = controller;
      },
    });
    const headers = [...(request.staticHeaders ?? []), ...request.headers];
    this.#request = new Request(new URL(path, OWN_SERVICES), {
      method,
      signal: this.#abort.signal,
      headers: headers.map(([name, value]): [string, string] => [name, value]),
      ...(method === "GET" ? {} : { body, duplex: "half" }),
    });
    this.ended = this.#run(handler).catch((cause: unknown) => {
      const message = `The handler broke off: ${errorMessage(cause)}`;
      this.fail(new TransportError("CONNECTION_LOST", message, { cause }));
    });
  }

  /** Ends the stream with an error, for both the handler and the server. */
  fail(error: TransportError): void {
    if (this.#isOver) return;
    this.reset();
    this.#handlers.onError(error);
  }

  write(data: Uint8Array | readonly Uint8Array[]): boolean {
    if (this.#body === undefined) return true;
    for (const part of data instanceof Uint8Array ? [data] : data) this.#body.enqueue(part);
    return true;
  }

  end(): void {
    this.#body?.close();
    this.#body = undefined;
  }

  reset(): void {
    this.#isOver = true;
    this.#body?.error(new Error("The server has ended the request"));
    this.#body = undefined;
    this.#abort.abort();
    this.#reader?.cancel().catch(() => undefined);
    this.resumeReading();
  }

  pauseReading(): void {
    this.#paused ??= Promise.withResolvers();
  }

  resumeReading(): void {
    this.#paused?.resolve();
    this.#paused = undefined;
  }

  async #run(handler: Handler): Promise<void> {
    const response = await handler(this.#request);
    if (this.#isOver) return;
    this.#handlers.onHead(response.status, new Map(response.headers));
    const reader = response.body?.getReader();
    this.#reader = reader;
    for (;;) {
      const { done, value } = (await reader?.read()) ?? { done: true };
      await this.#paused?.promise;
      if (this.#isOver) return;
      if (done) break;
      if (value !== undefined) this.#handlers.onData(value);
    }
    this.#isOver = true;
    this.#handlers.onEnd();
    this.#body = undefined;
  }
}

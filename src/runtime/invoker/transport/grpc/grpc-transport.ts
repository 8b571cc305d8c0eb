/** Speaks to deployments over gRPC: each request is a call of `stet.deployment.v1.Deployment`. */
import {
  type RequestStream,
  type ResponseHeaders,
  type StreamHandlers,
  type Transport,
  TransportError,
  type TransportRequest,
  type TransportStats,
} from "../transport.ts";
import { GrpcPayloadReader, grpcPayloadPrefix } from "./payload-reader.ts";

/** Path of the service's only method. */
export const GRPC_EXCHANGE_METHOD_PATH = "/stet.deployment.v1.Deployment/Exchange";

type Headers = NonNullable<TransportRequest["staticHeaders"]>;

/** Headers that gRPC uses itself, so ours are sent with the prefix `stet-`. */
const OWN_NAMES: ReadonlySet<string> = new Set(["content-type", "accept"]);
const GRPC_HEADERS: Headers = [
  ["content-type", "application/grpc"],
  ["te", "trailers"],
];
const UNIMPLEMENTED = "12";
const OK = "0";
/** The gRPC statuses "permission denied" and "unauthenticated". */
const DENIALS: readonly string[] = ["7", "16"];
/** The gRPC statuses that prove that no handler ran, if they come in the response head. */
const REFUSALS: ReadonlySet<string> = new Set([...DENIALS, UNIMPLEMENTED]);

/** The failure of a call that the deployment has ended with a gRPC status other than OK. */
export class GrpcStatusError extends TransportError {
  /** True if the deployment has refused the caller's credentials, or their absence. */
  readonly isDenied: boolean;

  constructor(status: string, message: string, isHead: boolean) {
    super("STREAM_RESET", message, { retrySafe: isHead && REFUSALS.has(status) });
    this.isDenied = DENIALS.includes(status);
  }
}

/** A transport that wraps requests in gRPC calls, on top of an HTTP/2 transport. */
export class GrpcTransport implements Transport {
  readonly #inner: Transport;
  /**
   * Mapped headers by the caller's array, since the inner transport also caches by array identity.
   */
  readonly #staticHeaders = new WeakMap<Headers, Headers>();

  constructor(inner: Transport) {
    this.#inner = inner;
  }

  open(request: TransportRequest, handlers: StreamHandlers): RequestStream {
    const { method, path, headers, staticHeaders = [] } = request;
    const response = new GrpcResponse(handlers);
    const inner = this.#inner.open(
      {
        method: "POST",
        path: GRPC_EXCHANGE_METHOD_PATH,
        staticHeaders: this.#mapped(staticHeaders),
        headers: [["stet-method", method], ["stet-path", path], ...headers.map(renamed)],
        isPatient: request.isPatient,
        whenSendable: request.whenSendable,
      },
      response,
    );
    response.request = inner;
    return new GrpcRequest(inner);
  }

  close(): Promise<void> {
    return this.#inner.close();
  }

  stats(): TransportStats {
    return this.#inner.stats();
  }

  #mapped(headers: Headers): Headers {
    const known = this.#staticHeaders.get(headers);
    if (known !== undefined) return known;
    const mapped = [...GRPC_HEADERS, ...headers.map(renamed)];
    this.#staticHeaders.set(headers, mapped);
    return mapped;
  }
}

function renamed([name, value]: Headers[number]): Headers[number] {
  return OWN_NAMES.has(name) ? [`stet-${name}`, value] : [name, value];
}

/** Wraps the written bytes in gRPC messages. */
class GrpcRequest implements RequestStream {
  readonly #inner: RequestStream;

  constructor(inner: RequestStream) {
    this.#inner = inner;
  }

  get bufferedBytes(): number {
    return this.#inner.bufferedBytes;
  }

  write(data: Uint8Array | readonly Uint8Array[]): boolean {
    const parts = data instanceof Uint8Array ? [data] : data;
    const bytes = parts.reduce((sum, part) => sum + part.length, 0);
    return bytes === 0 || this.#inner.write([grpcPayloadPrefix(bytes), ...parts]);
  }

  end(): void {
    this.#inner.end();
  }

  reset(): void {
    this.#inner.reset();
  }

  pauseReading(): void {
    this.#inner.pauseReading();
  }

  resumeReading(): void {
    this.#inner.resumeReading();
  }

  noteOutcome(failure: string | undefined): void {
    this.#inner.noteOutcome?.(failure);
  }
}

/** Unwraps the response from its gRPC messages. */
class GrpcResponse implements StreamHandlers {
  request: RequestStream | undefined;
  readonly #handlers: StreamHandlers;
  readonly #reader: GrpcPayloadReader;
  /** True if the response is not gRPC. It is then passed on unchanged. */
  #isPlain = false;
  #failure: TransportError | undefined;

  constructor(handlers: StreamHandlers) {
    this.#handlers = handlers;
    this.#reader = new GrpcPayloadReader((part) => handlers.onData(part));
  }

  onHead(status: number, headers: ResponseHeaders): void {
    this.#readStatus(headers, true);
    if (this.#failure !== undefined) return;
    this.#isPlain = status !== 200 || !headers.get("content-type")?.startsWith("application/grpc");
    if (this.#isPlain) {
      this.#handlers.onHead(status, headers);
      return;
    }
    const own = new Map(headers);
    own.delete("content-type");
    const contentType = headers.get("stet-content-type");
    if (contentType !== undefined) own.set("content-type", contentType);
    this.#handlers.onHead(Number(headers.get("stet-status") ?? status), own);
  }

  onData(chunk: Uint8Array): void {
    if (this.#isPlain) {
      this.#handlers.onData(chunk);
      return;
    }
    try {
      this.#reader.push(chunk);
    } catch (error) {
      this.request?.reset();
      const text = `Deployment does not keep to stet.deployment.v1: ${(error as Error).message}`;
      this.#handlers.onError(new TransportError("PROTOCOL_ERROR", text));
    }
  }

  onLeaving(): void {
    this.#handlers.onLeaving?.();
  }

  onTrailers(headers: ResponseHeaders): void {
    this.#readStatus(headers, false);
  }

  onEnd(): void {
    if (!this.#isPlain && !this.#reader.isComplete) {
      this.#failure ??= new TransportError("PROTOCOL_ERROR", "The last message is cut off");
    }
    if (this.#failure === undefined) this.#handlers.onEnd();
    else this.#handlers.onError(this.#failure);
  }

  onError(error: TransportError): void {
    this.#handlers.onError(error);
  }

  onDrain(): void {
    this.#handlers.onDrain?.();
  }

  #readStatus(headers: ResponseHeaders, isHead: boolean): void {
    const status = headers.get("grpc-status") ?? OK;
    if (status === OK) return;
    const message = readable(headers.get("grpc-message") ?? "");
    const text =
      status === UNIMPLEMENTED
        ? "The deployment does not serve stet.deployment.v1.Deployment; register it with http://"
        : `The deployment ended the call with the gRPC status ${status}: ${message}`;
    this.#failure = new GrpcStatusError(status, text, isHead);
  }
}

/**
 * Decodes a percent-encoded gRPC status message, or returns it unchanged if it is not validly
 * encoded.
 */
function readable(message: string): string {
  try {
    return decodeURIComponent(message);
  } catch {
    return message;
  }
}

/**
 * Sends one request and collects the whole response. Used for discovery and for calls of Lambda.
 */

import { systemScheduler } from "#async/timers";
import { ByteGatherer } from "#base/byte-gatherer";
import type { Scheduler } from "#base/clock";
import {
  type ResponseHeaders,
  type Transport,
  TransportError,
  type TransportRequest,
} from "./transport.ts";

export interface FetchedResponse {
  readonly status: number;
  readonly headers: ResponseHeaders;
  /** The whole body. The caller may keep and modify it. */
  readonly body: Uint8Array;
}

/** A request with the bounds of its response. */
export interface FetchRequest extends TransportRequest {
  readonly body?: Uint8Array;
  /** Time from the call to the end of the response. Beyond it, the request fails with TIMEOUT. */
  readonly timeoutMs: number;
  /**
   * A larger body fails with BODY_TOO_LARGE, except that of an error response, which is truncated.
   */
  readonly bodyBytesMax: number;
  /** The scheduler for the timeout. Defaults to the system's. */
  readonly scheduler?: Scheduler;
  /** Aborts the request, which then fails with TRANSPORT_CLOSED. */
  readonly signal?: AbortSignal;
}

/**
 * Sends a request and collects the response.
 *
 * @throws TransportError with the code of what went wrong; every HTTP status is a response
 */
export function fetchWholeResponse(
  transport: Transport,
  request: FetchRequest,
): Promise<FetchedResponse> {
  const { promise, resolve, reject } = Promise.withResolvers<FetchedResponse>();
  const body = new ByteGatherer();
  let status = 0;
  let headers: ResponseHeaders = new Map();
  const abort = (error: TransportError): void => {
    timer.cancel();
    stream.reset();
    reject(error);
  };
  const stream = transport.open(request, {
    onHead: (responseStatus, responseHeaders) => {
      status = responseStatus;
      headers = responseHeaders;
    },
    onData: (chunk) => {
      if (body.byteCount + chunk.length <= request.bodyBytesMax) body.add(Buffer.from(chunk));
      else if (status > 299) {
        // Truncate an error body: it is only shown to people, who need the status and the
        // beginning.
        timer.cancel();
        stream.reset();
        resolve({ status, headers, body: body.take() });
      } else {
        const message = `Response body is larger than ${request.bodyBytesMax} bytes`;
        abort(new TransportError("BODY_TOO_LARGE", message));
      }
    },
    onEnd: () => {
      timer.cancel();
      resolve({ status, headers, body: body.take() });
    },
    onError: (error) => {
      timer.cancel();
      reject(error);
    },
  });
  const timer = (request.scheduler ?? systemScheduler).after(request.timeoutMs, () => {
    abort(new TransportError("TIMEOUT", `No complete response in ${request.timeoutMs} ms`));
  });
  if (request.body !== undefined) stream.write(request.body);
  stream.end();
  const { signal } = request;
  if (signal === undefined) return promise;
  const abandon = () => abort(new TransportError("TRANSPORT_CLOSED", "Request was abandoned"));
  signal.addEventListener("abort", abandon);
  return promise.finally(() => signal.removeEventListener("abort", abandon));
}

/** The transport for AWS Lambda functions: each request is one signed, synchronous call. */

import { hash } from "node:crypto";
import type { Clock, Scheduler } from "#base/clock";
import { errorMessage } from "#base/error-message";
import { urlPath } from "#base/url-path";
import { type CredentialProvider, CredentialsError, signRequest } from "#platform/aws/index";
import { deploymentPath, deploymentTargetOf } from "../deployment-target.ts";
import { type FetchedResponse, fetchWholeResponse } from "../fetch-once.ts";
import {
  provesHandlerNeverRan,
  type RequestStream,
  type StreamHandlers,
  type Transport,
  TransportError,
  type TransportRequest,
  type TransportStats,
} from "../transport.ts";
import { BufferedStream } from "./buffered-stream.ts";
import {
  decodeLambdaResult,
  encodeLambdaEvent,
  LAMBDA_BODY_BYTES_MAX,
  LAMBDA_PAYLOAD_BYTES_MAX,
} from "./lambda-event.ts";
import { lambdaErrorNameOf, lambdaFailureOf } from "./lambda-failure.ts";
import { LambdaThrottle } from "./throttle.ts";

export interface LambdaTransportOptions {
  readonly arn: string;
  readonly region: string;
  /** Address of the Lambda service. */
  readonly endpoint: string;
  /** Creates the transport to the Lambda service. */
  connect(endpoint: string): Transport;
  /**
   * Returns the provider of the AWS credentials that sign the calls.
   * @throws CredentialsError
   */
  credentials(): CredentialProvider;
  /** Size from which requests are compressed; undefined if the function's SDK cannot read that. */
  readonly compressFromBytes: number | undefined;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Returns random numbers from 0 to 1. */
  readonly jitter: () => number;
}

/**
 * The most times that a throttled call is sent while Lambda finishes no other call, which takes
 * about 4 s. Then the call fails. These resends do not count as failed attempts, since the function
 * has not run.
 */
const SENDS_MAX = 8;
/** The timeout of a call. A Lambda function runs for 15 minutes at most. */
const CALL_MS_MAX = 16 * 60_000;
const THROTTLED = 429;
/**
 * Transport error codes that are passed on unchanged, since callers handle them specially. Other
 * codes are replaced, since their troubleshooting hints apply to self-hosted deployments, not to
 * Lambda.
 */
const KEPT_CODES = new Set([
  "ADDRESS_FORBIDDEN",
  "BODY_TOO_LARGE",
  "CONNECTION_LOST",
  "LAMBDA_REFUSED",
]);

export class LambdaTransport implements Transport {
  readonly #options: LambdaTransportOptions;
  readonly #throttle: LambdaThrottle;
  readonly #streams = new Set<BufferedStream>();
  /** Created by the first call, so that an invalid endpoint becomes the error of that call. */
  #service:
    | { readonly transport: Transport; readonly host: string; readonly path: string }
    | undefined;
  #isClosed = false;

  constructor(options: LambdaTransportOptions) {
    this.#options = options;
    this.#throttle = new LambdaThrottle(options.scheduler, options.jitter);
  }

  open(request: TransportRequest, handlers: StreamHandlers): RequestStream {
    const stream: BufferedStream = new BufferedStream({
      handlers,
      whenSendable: request.whenSendable,
      bytesMax:
        this.#options.compressFromBytes === undefined
          ? LAMBDA_PAYLOAD_BYTES_MAX
          : LAMBDA_BODY_BYTES_MAX,
      exchange: (body) =>
        encodeLambdaEvent(request, body, this.#options.compressFromBytes)
          .then((event) => this.#invoke(event, stream))
          .catch((error: unknown) => Promise.reject(this.#explain(error, stream))),
      onOver: () => this.#streams.delete(stream),
    });
    this.#streams.add(stream);
    if (this.#isClosed) process.nextTick(() => stream.fail(closed()));
    return stream;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const stream of this.#streams) stream.fail(closed());
    this.#throttle.close();
    await this.#service?.transport.close();
  }

  stats(): TransportStats {
    const none = { connections: 0, connecting: 0, connectionsOpenedTotal: 0, streamsQueued: 0 };
    const inner = this.#service?.transport.stats() ?? none;
    const streamsQueued = inner.streamsQueued + this.#throttle.waiting;
    return { ...inner, streamsQueued, streamsActive: this.#streams.size - streamsQueued };
  }

  async #invoke(event: Buffer, stream: BufferedStream): Promise<FetchedResponse> {
    let { finishedCount } = this.#throttle;
    for (let refusals = 0; ;) {
      await this.#throttle.enter(stream.signal, refusals > 0);
      let answer: FetchedResponse | undefined;
      try {
        answer = await this.#send(event, stream);
      } finally {
        this.#throttle.leave(answer?.status === THROTTLED);
      }
      const failure = lambdaFailureOf(answer);
      if (failure === undefined) return await decodeLambdaResult(answer.body);
      if (answer.status !== THROTTLED) throw failure;
      // Reset the count of throttled sends if Lambda finished other calls meanwhile, since this
      // call was then just unlucky.
      refusals = finishedCount === this.#throttle.finishedCount ? refusals + 1 : 1;
      finishedCount = this.#throttle.finishedCount;
      if (refusals < SENDS_MAX) continue;
      this.#throttle.giveUp(failure);
      throw failure;
    }
  }

  async #send(body: Buffer, stream: BufferedStream): Promise<FetchedResponse> {
    const { signal, whenSendable } = stream;
    const { region, clock, scheduler } = this.#options;
    const provider = this.#options.credentials();
    const credentials = await provider.get();
    signal.throwIfAborted();
    this.#service ??= this.#connect();
    const { transport, host, path } = this.#service;
    const headers = {
      host,
      "content-type": "application/json",
      "content-length": `${body.length}`,
    };
    const signed = signRequest(
      { method: "POST", path, query: {}, headers, bodySha256: hash("sha256", body) },
      { credentials, service: "lambda", region, nowMs: clock.nowMs() },
    );
    stream.hidesSteps = true;
    stream.isSent = true;
    const answer = await fetchWholeResponse(transport, {
      method: "POST",
      path,
      headers: Object.entries(signed),
      body,
      signal,
      whenSendable,
      scheduler,
      timeoutMs: CALL_MS_MAX,
      // AWS lets a result exceed the payload limit by a few bytes.
      bodyBytesMax: LAMBDA_PAYLOAD_BYTES_MAX + 1024,
    });
    stream.hidesSteps = answer.status === 200;
    stream.isSent = answer.status !== THROTTLED;
    if (lambdaErrorNameOf(answer) === "ExpiredTokenException") provider.forget(credentials);
    return answer;
  }

  #connect() {
    const { arn, endpoint } = this.#options;
    if (!/^https?:\/\//i.test(endpoint)) {
      const message = "the endpoint of Lambda does not start with http:// or https://";
      throw new TransportError("LAMBDA_REFUSED", `${message}: check AWS_ENDPOINT_URL`);
    }
    const suffix = urlPath`/2015-03-31/functions/${arn}/invocations`;
    const path = deploymentPath(endpoint, suffix);
    return {
      path,
      host: deploymentTargetOf(endpoint).authority,
      transport: this.#options.connect(endpoint),
    };
  }

  #explain(error: unknown, { isSent }: BufferedStream): TransportError {
    const retrySafe = !isSent || (error instanceof TransportError && provesHandlerNeverRan(error));
    const reason = errorMessage(error);
    const message = `error when calling '${this.#options.arn}': ${reason}`;
    if (error instanceof CredentialsError && !error.isTemporary) {
      return new TransportError("LAMBDA_REFUSED", message, { retrySafe });
    }
    if (!(error instanceof TransportError && KEPT_CODES.has(error.code))) {
      return new TransportError("LAMBDA_FAILED", message, { retrySafe });
    }
    return new TransportError(error.code, message, { cause: error.cause, retrySafe });
  }
}

function closed(): TransportError {
  return new TransportError("TRANSPORT_CLOSED", "Transport is closed");
}

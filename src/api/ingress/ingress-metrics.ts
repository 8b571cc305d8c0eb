/** The outcome under which a finished call or send is counted. */
export type RequestOutcome =
  /** The response was a result, or the acknowledgement of a send. */
  | "completed"
  /** The request was refused because of a client error. */
  | "request-error"
  /** The invocation ended in a failure. */
  | "invocation-error"
  /** The ingress or the cluster could not carry out the request. */
  | "ingress-error";

/** The data that metrics record for a finished call or send. */
export interface FinishedRequest {
  readonly service: string;
  readonly mode: "call" | "send";
  readonly outcome: RequestOutcome;
  /** Time from the request's headers to the response. */
  readonly durationMs: number;
}

/**
 * Receives the ingress's request and connection events for metrics. The methods are called
 * synchronously, so they must be cheap.
 */
export interface IngressMetrics {
  /** A request passed the overload check. `onRequestFinished` follows when it is answered. */
  onRequestAdmitted(): void;
  /** A request was refused because too many were in flight. */
  onRequestRateLimited(): void;
  /** A request was answered. `request` is undefined for anything but calls and sends. */
  onRequestFinished(request: FinishedRequest | undefined): void;
  onConnectionOpened(): void;
  onConnectionClosed(): void;
}

/** Classifies a response by its status and `x-restate-error-source`. */
export function classifyRequestOutcome(
  status: number,
  errorSource: string | undefined,
): RequestOutcome {
  if (errorSource === undefined) return "completed";
  if (errorSource === "invocation") return "invocation-error";
  return status >= 500 ? "ingress-error" : "request-error";
}

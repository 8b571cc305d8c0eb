import type { Failure, InvocationId, InvocationResult } from "#core/model/index";
import { EMPTY_BODY, type IngressResponse } from "#platform/listener/server-exchange";
import { budgetTextOf, retryAfterHeader } from "#runtime/submit/flow-refusal";
import type { IngressError } from "#runtime/submit/ingress-error";

const JSON_TYPE = "application/json";
const STATUS_MIN = 200;
const STATUS_MAX = 999;
const CODE_MIN = 100;
const BUDGET_LENGTH_MAX = 1_000;

/**
 * The Content-Type of a handler's result, and whether to send that header when the result is empty.
 */
export interface ResultFormat {
  /** If it is undefined, the response has no Content-Type header. */
  readonly contentType: string | undefined;
  readonly setContentTypeIfEmpty: boolean;
}

/**
 * The format of results whose handler is no longer registered. Handlers that declare no `output`
 * have the same format.
 */
export const DEFAULT_RESULT_FORMAT: ResultFormat = {
  contentType: JSON_TYPE,
  setContentTypeIfEmpty: false,
};

/** The outcome of an invocation, as reported to its caller. */
export interface InvocationOutcome {
  readonly invocationId: InvocationId;
  readonly result: InvocationResult;
  /**
   * The time at which the stored result expires. It is undefined if the caller waited for the
   * result.
   */
  readonly expiresAtMs: number | undefined;
}

/** Builds the response to a call, attach or output request from the invocation's result. */
export function resultResponse(outcome: InvocationOutcome, format: ResultFormat): IngressResponse {
  const { invocationId, result, expiresAtMs } = outcome;
  if (result.kind === "failure") return failureResponse(invocationId, result.failure, expiresAtMs);
  const headers = ["x-restate-id", invocationId as string];
  if (expiresAtMs !== undefined) headers.push("idempotency-expires", formatExpiry(expiresAtMs));
  const { contentType, setContentTypeIfEmpty } = format;
  if (contentType !== undefined && (result.value.length > 0 || setContentTypeIfEmpty)) {
    headers.push("content-type", contentType);
  }
  return { status: 200, headers, body: result.value };
}

/** Builds the response for callers of a failed invocation. */
export function failureResponse(
  invocationId: InvocationId,
  failure: Failure,
  expiresAtMs: number | undefined,
): IngressResponse {
  const headers = ["x-restate-id", invocationId as string];
  if (expiresAtMs !== undefined) headers.push("idempotency-expires", formatExpiry(expiresAtMs));
  headers.push("x-restate-error-source", "invocation", "content-type", JSON_TYPE);
  headers.push(...retryAfterHeader(failure));
  const { code, message, stacktrace, metadata } = failure;
  const body = {
    code,
    message,
    ...(stacktrace === undefined ? {} : { stacktrace }),
    ...(metadata === undefined ? {} : { metadata: Object.fromEntries(metadata) }),
    budget: parseBudget(budgetTextOf(failure)),
    source: "invocation",
  };
  return { status: httpStatusOfFailure(code), headers, body: jsonBody(body) };
}

/** A handler may put any text into the metadata of its own failure, so only an object counts. */
function parseBudget(text: string | undefined): object | undefined {
  if (text?.startsWith("{") !== true || text.length > BUDGET_LENGTH_MAX) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/**
 * Returns the HTTP status for a failure code. Invalid codes become 500. So do the codes 100 to 199:
 * they are interim statuses, after which a client would keep waiting for the final response.
 */
export function httpStatusOfFailure(code: number): number {
  const valid = Number.isInteger(code) && code >= CODE_MIN && code <= STATUS_MAX;
  return valid && code >= STATUS_MIN ? code : 500;
}

/** Builds the response to a request that the ingress refused. */
export function ingressErrorResponse(error: IngressError): IngressResponse {
  const budget = parseBudget(error.budget);
  const body = { code: error.status, message: error.message, budget, source: "ingress" };
  return {
    status: error.status,
    headers: ["x-restate-error-source", "ingress", "content-type", JSON_TYPE, ...error.headers],
    body: jsonBody(body),
  };
}

/** The result of a send, as reported to the client. */
export interface SendAcknowledgement {
  readonly invocationId: InvocationId;
  readonly executionTimeMs: number | undefined;
  readonly status: "accepted" | "previously-accepted";
}

/** Builds the response to a send. */
export function sendAcknowledgementResponse(submission: SendAcknowledgement): IngressResponse {
  const { invocationId, executionTimeMs, status } = submission;
  const time =
    executionTimeMs === undefined
      ? ""
      : `"executionTime":"${formatExecutionTime(executionTimeMs)}",`;
  const word = status === "accepted" ? "Accepted" : "PreviouslyAccepted";
  // Build the JSON by hand. Nothing needs escaping: the id is base62, and the time has only digits
  // and separators.
  const body = `{"invocationId":"${invocationId}",${time}"status":"${word}"}`;
  return {
    status: 202,
    headers: ["content-type", JSON_TYPE, "x-restate-id", invocationId],
    body: Buffer.from(body, "latin1"),
  };
}

/** Builds a 200 response with a JSON body. */
export function jsonResponse(value: unknown): IngressResponse {
  return { status: 200, headers: ["content-type", JSON_TYPE], body: jsonBody(value) };
}

export function emptyResponse(status: number): IngressResponse {
  return { status, headers: [], body: EMPTY_BODY };
}

function jsonBody(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value), "utf8");
}

/** Formats a time as RFC 3339, with milliseconds and a numeric offset. */
function formatExpiry(timeMs: number): string {
  return `${new Date(timeMs).toISOString().slice(0, -1)}+00:00`;
}

/** Formats a time as RFC 3339, with nine fraction digits and `Z`. */
function formatExecutionTime(timeMs: number): string {
  return `${new Date(timeMs).toISOString().slice(0, -1)}000000Z`;
}

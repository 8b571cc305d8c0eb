/** The error of everything that a page asks of Stet. */
import { type Budget, type BudgetJson, budgetOf } from "#libraries/client/budget";

/**
 * - `unauthorized`: the token is missing, wrong, expired or revoked.
 * - `forbidden`: the token is valid, but not for this.
 * - `not-found`: there is no such service, handler or call, or the stream is gone.
 * - `refused`: Stet has refused the request for another reason, such as its size or a limit.
 * - `failed`: the handler has thrown a terminal error, or was cancelled.
 * - `unreachable`: no node has answered. A call may have run all the same.
 */
export type StetErrorKind =
  "unauthorized" | "forbidden" | "not-found" | "refused" | "failed" | "unreachable";

interface Details {
  readonly status?: number;
  readonly budget?: Budget | undefined;
  readonly retryAfterMs?: number | undefined;
  readonly cause?: unknown;
}

export class StetError extends Error {
  override name = "StetError";
  readonly kind: StetErrorKind;
  /** The HTTP status, which is also the code of a handler's error. It is 0 without a response. */
  readonly status: number;
  /** The budget that has refused the call, if one has. */
  readonly budget: Budget | undefined;
  /** How long Stet asks its client to wait. */
  readonly retryAfterMs: number | undefined;

  constructor(kind: StetErrorKind, message: string, details: Details = {}) {
    super(message, { cause: details.cause });
    this.kind = kind;
    this.status = details.status ?? 0;
    this.budget = details.budget;
    this.retryAfterMs = details.retryAfterMs;
  }
}

const KINDS: Readonly<Record<number, StetErrorKind>> = {
  401: "unauthorized",
  403: "forbidden",
  404: "not-found",
};

/** A handler's error code becomes the status, also if that says success, or allows no body. */
export function isFailedCall({ headers }: Response): boolean {
  return headers.get("x-restate-error-source") === "invocation";
}

/** Converts a response with an error status. It never quotes a proxy, which may echo a token. */
export async function errorOf(response: Response): Promise<StetError> {
  const { status, headers } = response;
  const text = await response.text();
  const body: { message?: unknown; source?: unknown; budget?: BudgetJson } = parseObject(text);
  const message = typeof body.message === "string" ? body.message : describeText(status, text);
  const budget = body.budget && budgetOf(body.budget);
  const retryAfterMs = Number(headers.get("retry-after")) * 1_000 || undefined;
  const mayPass = status >= 500 || status === 408 || (status === 429 && budget === undefined);
  const kind = mayPass ? "unreachable" : (KINDS[status] ?? "refused");
  const details = { status, budget, retryAfterMs };
  const hasFailed = body.source === "invocation" || isFailedCall(response);
  return new StetError(hasFailed ? "failed" : kind, message, details);
}

export const SIZE_ADVICE = "Send less, or store large data elsewhere and send its address";

function describeText(status: number, text: string): string {
  if (status in KINDS) {
    return `HTTP status ${status}. Check that the URL is that of Stet's ingress, not of your app`;
  }
  if (status !== 413) return `HTTP status ${status}`;
  if (text.startsWith("length limit exceeded: ")) return text;
  return `The input is larger than Stet or a proxy before it takes. ${SIZE_ADVICE}`;
}

/** Converts a failure of `fetch`, or of reading a response. */
export function asStetError(error: unknown): StetError {
  if (error instanceof StetError) return error;
  return new StetError("unreachable", "Stet cannot be reached", { cause: error });
}

function parseObject(text: string): object {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** Sends a request that is safe to repeat, until a node answers it. */
import { warn } from "#libraries/client/options";
import { asStetError, errorOf, isFailedCall, SIZE_ADVICE, StetError } from "./errors.ts";
import type { RetryAge } from "./retry-age.ts";
import { RENEWALS_MAX, TokenCache } from "./tokens.ts";
import { backOff, Watchdog } from "./waits.ts";

/** Outlasts a failover, and the restart of a single node. */
const OUTAGE_MS_MAX = 120_000;
/** A request warns after this many failures, which take one or two seconds. */
const FAILURES_TO_WARN = 4;
/** Stet reads a refused body of up to this size, and closes the connection on a larger one. */
const LARGE_BYTES = 65_536;

export interface JsonRequest {
  readonly method: "GET" | "POST";
  readonly headers?: Readonly<Record<string, string>>;
  readonly json?: unknown;
  /** The URL of the ingress, which reports its size limit. */
  readonly ingress?: string;
  readonly tokens?: TokenCache;
  readonly signal?: AbortSignal | undefined;
  /** The answer waits for a handler, so silence is no failure. The request is only renewed. */
  readonly mayTakeLong?: boolean;
  /** Only a request that starts a call has this. */
  readonly age?: RetryAge;
}

/**
 * Returns the JSON of the response, or undefined if it is empty.
 *
 * @throws StetError, the reason of the signal, or the error of the token's function
 */
export async function requestJson<T>(url: string, request: JsonRequest): Promise<T> {
  const { method, json, signal, mayTakeLong, tokens = new TokenCache(undefined) } = request;
  const body = json === undefined ? null : bodyOf(json);
  // Built here, so that a key with characters that no header can have is no reason for retries.
  const headers = new Headers(request.headers);
  if (body !== null) headers.set("content-type", "application/json");
  let outage: { readonly sinceMs: number; failures: number } | undefined;
  let renewals = 0;
  for (;;) {
    const token = await tokens.get(signal).catch(onlyUnreachable);
    if (typeof token === "string") setToken(headers, token);
    request.age?.beforeTry(headers);
    const watchdog = new Watchdog(signal);
    const init = { method, headers, body, signal: watchdog.signal };
    const answer =
      token instanceof StetError
        ? token
        : await watchdog.watch(fetchText(url, init)).catch(asStetError);
    watchdog.end();
    if (typeof answer === "string") return (answer === "" ? undefined : JSON.parse(answer)) as T;
    signal?.throwIfAborted();
    if (answer !== token) request.age?.afterFailure(answer);
    if (mayTakeLong && watchdog.hasTimedOut) {
      [outage, renewals] = [undefined, 0];
      continue;
    }
    if (answer.kind === "unauthorized" && typeof token === "string" && tokens.canRenew) {
      tokens.drop(token);
      if (renewals === RENEWALS_MAX) throw answer;
      if (renewals++ > 0) await backOff(renewals, answer, signal);
      continue;
    }
    outage ??= { sinceMs: performance.now(), failures: 0 };
    const isOver = performance.now() - outage.sinceMs >= OUTAGE_MS_MAX;
    if (answer.kind !== "unreachable" || isOver) throw answer;
    if (body !== null) await requireFitting(body, request);
    warnOfOutage(outage.failures + 1, answer, request);
    await backOff(outage.failures++, answer, signal);
  }
}

function bodyOf(json: unknown): string {
  const body = JSON.stringify(json);
  const type: unknown = body === "{}" && Object(json)[Symbol.toStringTag];
  if (type) warn(`The input is a ${type}, which reaches the handler as {}. Pass plain data`);
  return body;
}

/** Without this line, an app whose Stet is not running would hang in silence. */
function warnOfOutage(failures: number, { message }: StetError, { ingress }: JsonRequest): void {
  if (failures !== FAILURES_TO_WARN || ingress === undefined) return;
  warn(`${message}. The client retries for up to two minutes. Check that Stet runs at ${ingress}`);
}

export function setToken(headers: Headers, token: string): void {
  try {
    headers.set("authorization", `Bearer ${token}`);
  } catch {
    // The original error quotes the token.
    throw new TypeError("The token has a line break or another invalid character");
  }
}

/** A reset can overtake the refusal of a large body, so this asks for the limit before a retry. */
async function requireFitting(body: string, { ingress, signal }: JsonRequest): Promise<void> {
  const bytes = new TextEncoder().encode(body).length;
  if (ingress === undefined || bytes <= LARGE_BYTES) return;
  const watchdog = new Watchdog(signal);
  const health = fetch(`${ingress}/restate/health`, { method: "HEAD", signal: watchdog.signal });
  const response = await watchdog.watch(health).catch(() => undefined);
  watchdog.end();
  const limit = Number(response?.headers.get("stet-request-size-limit"));
  if (!limit || bytes <= limit) return;
  const problem = `The input has ${bytes} bytes, and the limit is ${limit} bytes`;
  const message = `${problem} (ingress.request-size-limit). ${SIZE_ADVICE}`;
  throw new StetError("refused", message, { status: 413 });
}

function onlyUnreachable(error: unknown): StetError {
  if (error instanceof StetError && error.kind === "unreachable") return error;
  throw error;
}

async function fetchText(url: string, init: RequestInit): Promise<string | StetError> {
  const response = await fetch(url, init);
  return response.ok && !isFailedCall(response) ? await response.text() : await errorOf(response);
}

/**
 * Gives the answer that a link of an approval stands for. Stet counts a repeat only once.
 *
 * @throws StetError with the status 409 if the approval has another answer, or has ended
 */
export async function submitLink(url: string): Promise<void> {
  await requestJson(url, { method: "POST" });
}

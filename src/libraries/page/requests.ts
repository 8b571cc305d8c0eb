/** Sends a request that is safe to repeat, until a node answers it. */
import { asStetError, errorOf, type StetError } from "./errors.ts";
import { backOff, Watchdog } from "./waits.ts";

/** Outlasts a failover, and the restart of a single node. */
const OUTAGE_MS_MAX = 120_000;

export interface JsonRequest {
  readonly method: "GET" | "POST";
  readonly headers?: Readonly<Record<string, string>>;
  readonly json?: unknown;
  readonly signal?: AbortSignal | undefined;
  /** The answer waits for a handler, so silence is no failure. The request is only renewed. */
  readonly mayTakeLong?: boolean;
}

/**
 * Returns the JSON of the response, or undefined if it is empty.
 *
 * @throws StetError, or the reason of the signal
 */
export async function requestJson<T>(url: string, request: JsonRequest): Promise<T> {
  const { method, json, signal, mayTakeLong } = request;
  const body = json === undefined ? null : JSON.stringify(json);
  // Built here, so that a token with characters that no header can have is no reason for retries.
  const headers = new Headers(request.headers);
  if (body !== null) headers.set("content-type", "application/json");
  let outage: { readonly sinceMs: number; failures: number } | undefined;
  for (;;) {
    const watchdog = new Watchdog(signal);
    const init = { method, headers, body, signal: watchdog.signal };
    const answer = await watchdog.watch(fetchText(url, init)).catch(asStetError);
    watchdog.end();
    if (typeof answer === "string") return (answer === "" ? undefined : JSON.parse(answer)) as T;
    signal?.throwIfAborted();
    if (mayTakeLong && watchdog.hasTimedOut) {
      outage = undefined;
      continue;
    }
    outage ??= { sinceMs: performance.now(), failures: 0 };
    const isOver = performance.now() - outage.sinceMs >= OUTAGE_MS_MAX;
    if (answer.kind !== "unreachable" || isOver) throw answer;
    await backOff(outage.failures++, answer, signal);
  }
}

async function fetchText(url: string, init: RequestInit): Promise<string | StetError> {
  const response = await fetch(url, init);
  return response.ok ? await response.text() : await errorOf(response);
}

/**
 * Gives the answer that a link of an approval stands for. Stet counts a repeat only once.
 *
 * @throws StetError with the status 409 if the approval has another answer, or has ended
 */
export async function submitLink(url: string): Promise<void> {
  await requestJson(url, { method: "POST" });
}

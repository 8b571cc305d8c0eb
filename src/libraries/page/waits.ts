/** The timers of requests that are repeated. */
import type { StetError } from "./errors.ts";

const BACKOFF = { firstMs: 250, maxMs: 5_000 };
const RETRY_AFTER_MS_MAX = 60_000;
/** A stream has a comment every 15 s, and a node refuses a call after 30 s without a leader. */
const SILENCE_MS_MAX = 35_000;

/** Waits before a retry. The delay is random, so that a dead node's pages return one by one. */
export async function backOff(
  failures: number,
  error: StetError | undefined,
  signal: AbortSignal | undefined,
): Promise<void> {
  const ownMs = Math.min(BACKOFF.firstMs * 2 ** failures, BACKOFF.maxMs);
  const askedMs = Math.min(error?.retryAfterMs ?? 0, RETRY_AFTER_MS_MAX);
  const [jitter = 0] = crypto.getRandomValues(new Uint8Array(1));
  const ms = askedMs + ownMs * (1 - jitter / 512);
  let timer: ReturnType<typeof setTimeout> | undefined;
  const passed = new Promise((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  await untilAborted(passed, signal).finally(() => clearTimeout(timer));
}

/** Rejects as soon as the signal aborts, even if the promise ignores it. */
export async function untilAborted<T>(
  promise: Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T> {
  let abort = (): void => undefined;
  const aborted = new Promise<never>((_, reject) => {
    abort = () => reject(signal?.reason);
  });
  if (signal?.aborted) abort();
  signal?.addEventListener("abort", abort);
  try {
    return await Promise.race([aborted, promise]);
  } finally {
    signal?.removeEventListener("abort", abort);
  }
}

/** Aborts one request if its connection stays silent, as that of a frozen node does. */
export class Watchdog {
  readonly #controller = new AbortController();
  readonly #outer: AbortSignal | undefined;
  /** The signal for the request. It also aborts with the outer signal, and with `end`. */
  readonly signal: AbortSignal = this.#controller.signal;
  hasTimedOut = false;

  constructor(outer: AbortSignal | undefined) {
    this.#outer = outer;
    if (outer?.aborted) this.end();
    outer?.addEventListener("abort", this.end);
  }

  async watch<T>(answer: Promise<T>): Promise<T> {
    const timer = setTimeout(() => {
      this.hasTimedOut = true;
      this.end();
    }, SILENCE_MS_MAX);
    return await untilAborted(answer, this.signal).finally(() => clearTimeout(timer));
  }

  readonly end = (): void => {
    this.#outer?.removeEventListener("abort", this.end);
    this.#controller.abort();
  };
}

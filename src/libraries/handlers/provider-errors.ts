/** Recognises a provider's 429 in the errors of the AI SDK, of OpenAI and of Anthropic. */
import { RetryableError, TerminalError } from "@restatedev/restate-sdk/fetch";

/** The word on which declared limits back off. Unlike "429", it is rare in users' texts. */
export const PROVIDER_BUSY = "PROVIDER_BUSY";

const CAUSES_MAX = 8;
const MESSAGE_CHARACTERS_MAX = 300;

export class ProviderBusyError extends RetryableError {}

interface ProviderError {
  readonly message?: unknown;
  readonly status?: unknown;
  readonly statusCode?: unknown;
  readonly headers?: object;
  readonly responseHeaders?: object;
  /** The AI SDK reports the last of its own retries here. */
  readonly lastError?: ProviderError;
  readonly cause?: ProviderError;
}

/** Wraps the action of a step, so that a 429 makes Stet wait for as long as the provider asks. */
export function backingOff<Argument, T>(action: (argument: Argument) => T | Promise<T>) {
  return async (argument: Argument): Promise<T> => {
    try {
      return await action(argument);
    } catch (error) {
      const refusal = error instanceof TerminalError ? undefined : findRefusal(error);
      if (refusal === undefined) throw error;
      const ms = delayMsOf(refusal.responseHeaders ?? refusal.headers ?? {});
      const delay = ms === undefined ? "" : ` retry-after-ms=${ms}`;
      const detail = String(refusal.message ?? "").slice(0, MESSAGE_CHARACTERS_MAX);
      const message = `${PROVIDER_BUSY}: the provider has answered 429${delay} (${detail})`;
      throw new ProviderBusyError(message, { cause: error, ...(ms && { retryAfter: ms }) });
    }
  };
}

function findRefusal(thrown: unknown): ProviderError | undefined {
  let error = thrown as ProviderError | null | undefined;
  for (let depth = 0; error && depth < CAUSES_MAX; depth++) {
    if ((error.statusCode ?? error.status) === 429) return error;
    error = error.lastError ?? error.cause;
  }
  return undefined;
}

/** @param given a `Headers` object, or a record of headers */
function delayMsOf(given: object): number | undefined {
  const entries = Symbol.iterator in given ? [...(given as Headers)] : Object.entries(given);
  const headers = new Map(entries.map(([name, value]) => [name.toLowerCase(), String(value)]));
  const after = headers.get("retry-after") ?? "";
  const delays = [
    Number(headers.get("retry-after-ms")),
    Number(after) * 1_000,
    Date.parse(after.endsWith("GMT") ? after : "") - Date.now(),
  ];
  return delays.map(Math.ceil).find((ms) => ms > 0 && Number.isSafeInteger(ms));
}

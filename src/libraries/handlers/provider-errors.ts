/** What a provider's error becomes: for the retries of its step, for Stet, and for the handler. */
import { type Context, type Duration, RestateError } from "@restatedev/restate-sdk/fetch";
import { errorMessage } from "#base/error-message";
import { durationMs, UseInStepError } from "./checks.ts";
import { TerminalError } from "./errors.ts";
import { KINDS, type ProviderErrorKind, type Sorted, sortError } from "./provider-table.ts";
import { isTerminal } from "./sdk-internals.ts";

/** The word on which declared limits back off. Unlike "429", it is rare in users' texts. */
export const PROVIDER_BUSY = "PROVIDER_BUSY";
/** The metadata of a recorded failure. Its value is the kind, status and code as JSON. */
const PROVIDER_KEY = "stet-provider";
/** It ends a step's own message. The permits of the steps beside it may follow. */
const LOG_HINT = " (the handler's log has its text)";
const DELAY_MS_MAX = 3_600_000;
const TEXT_CHARACTERS_MAX = 2_000;
const NO_OUTPUT =
  "The AI SDK's textStream hides the provider's error, so this step is retried and charged. " +
  'Read fullStream, and throw the error of its part "error"';
const SUMMARIES = {
  busy: "The provider is busy",
  hopeless: "The provider refuses this request",
  operator: "The provider refuses the key, the model or the account",
  unknown: "The request to the provider has failed",
};

type Facts = Pick<Sorted, "kind" | "status" | "code">;

/**
 * A step has ended with a provider's error. The provider's text is only in the log of the handler's
 * process. Uncaught, this gives the caller 400 for `hopeless`, and otherwise 500.
 */
export class ProviderError extends TerminalError {
  override name = "ProviderError";
  readonly kind: ProviderErrorKind;
  /** The provider's HTTP status. */
  readonly status: number | undefined;
  /** The provider's name for the error, such as `context_length_exceeded`. */
  readonly providerCode: string | undefined;

  constructor({ kind, status, code }: Facts) {
    const metadata = { [PROVIDER_KEY]: JSON.stringify({ kind, status, code }) };
    super(describe({ kind, status, code }), {
      errorCode: kind === "hopeless" ? 400 : 500,
      metadata,
    });
    this.kind = kind;
    this.status = status;
    this.providerCode = code;
  }
}

export interface Classifying {
  /** Sees each error of the action first. If it returns nothing, the library's table decides. */
  readonly classifyError?: (
    error: unknown,
  ) =>
    | ProviderErrorKind
    | { readonly kind: ProviderErrorKind; readonly retryAfter?: Duration | number }
    | undefined;
}

/** The call in which a step runs, and the step's permit. */
export interface Payer {
  readonly id: string;
  readonly permit: string | undefined;
  /** True if the handler's own cost has paid for other steps too, so that it cannot return. */
  readonly isShared?: boolean;
}

/** Carries a sorted error from an action to the retries of its step. */
export class ProviderFailure extends Error {
  readonly sorted: Sorted;

  constructor(sorted: Sorted, cause?: unknown) {
    super(describe(sorted), { cause });
    const delayMs = sorted.delayMs && Math.min(Math.ceil(sorted.delayMs), DELAY_MS_MAX);
    this.sorted = { ...sorted, delayMs: delayMs || undefined };
  }

  /**
   * Returns the message for Stet, which reads from it whom to refund, and which level to close.
   *
   * @param isRepeat true if the step has been refused before, so that it holds back only itself
   */
  messageFor({ id, permit, isShared }: Payer, isRepeat: boolean): string {
    const { kind, status, code, delayMs, isPlain, isBilled = kind === "unknown" } = this.sorted;
    const answer = status === undefined ? "is busy" : `has answered ${status}`;
    const delay = delayMs === undefined ? "" : ` retry-after-ms=${delayMs}`;
    const closing = `${PROVIDER_BUSY}: the provider ${answer}${delay}${code ? ` (${code})` : ""}`;
    const text = kind !== "busy" ? this.message : isRepeat ? describe({ kind, code }) : closing;
    const owner =
      permit ?? `${id}.${isPlain || (isShared && kind !== "busy") ? "none" : "handler"}`;
    const token = isBilled ? "" : ` stet.unbilled=${owner}`;
    return `${text}${token}${LOG_HINT}`;
  }
}

/** It leaves out the status 429, on which a rule may close a level. */
function describe({ kind, status, code }: Facts): string {
  const facts = [status === 429 ? undefined : status, code].filter((each) => each !== undefined);
  return SUMMARIES[kind] + (facts.length === 0 ? "" : `: ${facts.join(" ")}`);
}

/** Returns the error that the handler gets for a run's recorded failure. */
export function errorOfRecord(failure: TerminalError): TerminalError {
  const facts = failure.metadata?.[PROVIDER_KEY];
  if (facts !== undefined) return new ProviderError(JSON.parse(facts));
  // The SDK records the last failure by itself when `maxRetryDuration` has passed.
  if (!failure.message.includes(LOG_HINT)) return failure;
  const kind = KINDS.find((each) => failure.message.includes(SUMMARIES[each]));
  return new ProviderError({ kind: kind ?? "busy" });
}

/** Tells whether the provider has billed nothing for the run with this recorded failure. */
export function isUnbilled({ message }: TerminalError): boolean {
  return / stet\.unbilled=\S+ \(/.test(message);
}

/** Wraps the action of a step, so that it throws a `ProviderFailure` for a provider's error. */
export function sorting<Argument, T>(
  context: Context,
  { name, action }: { readonly name: string; action(argument: Argument): T | Promise<T> },
  options: Classifying & { readonly cost?: object },
) {
  return async (argument: Argument): Promise<T> => {
    try {
      return await action(argument);
    } catch (error) {
      if (error instanceof TerminalError) throw error;
      const hasCost = Object.keys(options.cost ?? {}).length > 0;
      // Each retry would pay for the same mistake.
      if (hasCost && error instanceof UseInStepError) throw new TerminalError(error.message);
      const known = sortError(error, hasCost);
      // With `RetryableError`, `PauseError` or `asTerminalError`, the code has decided by itself.
      const isDecided = error instanceof RestateError || isTerminal(context, error);
      const byTable =
        isDecided && !(known?.kind === "busy" && known.status === 429) ? undefined : known;
      const sorted = classify(context, options, error, known) ?? byTable;
      if (sorted === undefined) {
        if ((error as Error)?.name === "AI_NoOutputGeneratedError")
          context.console?.warn(NO_OUTPUT);
        throw error;
      }
      const text = (sorted.text || errorMessage(error)).slice(0, TEXT_CHARACTERS_MAX);
      context.console?.warn(`The step "${name}" has got an error (${sorted.kind}): ${text}`);
      throw new ProviderFailure(sorted, error);
    }
  };
}

/** A function that fails must not turn a provider's error into one that the step pays for. */
function classify(
  context: Context,
  { classifyError }: Classifying,
  error: unknown,
  known: Sorted | undefined,
): Sorted | undefined {
  try {
    const answer = classifyError?.(error);
    if (!answer) return undefined;
    const { kind, retryAfter } = typeof answer === "string" ? { kind: answer } : answer;
    const delayMs = retryAfter === undefined ? known?.delayMs : durationMs(retryAfter);
    if (KINDS.includes(kind) && (delayMs ?? 0) >= 0) {
      return { ...known, kind, delayMs, isPlain: false, isBilled: undefined };
    }
    throw new TypeError(`It must return one of ${KINDS.join(", ")}, with a valid retryAfter`);
  } catch (problem) {
    context.console?.warn("The option classifyError has failed, so the table decides", problem);
    return undefined;
  }
}

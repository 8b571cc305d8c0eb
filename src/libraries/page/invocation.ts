/** The result, status and cancellation of a call that was started earlier. */
import { warnOfUnknown } from "#libraries/client/options";
import { StetError } from "./errors.ts";
import type { JsonRequest } from "./requests.ts";

export interface WaitOptions {
  /** Stops waiting. A call that Stet has accepted still runs. */
  readonly signal?: AbortSignal | undefined;
}

/** A `pending` call waits for its time, key or limit. A `running` one may sleep, or be retried. */
export type InvocationStatus = (
  | { readonly state: "pending" | "running" | "succeeded"; readonly error?: undefined }
  | {
      readonly state: "failed";
      readonly error: { readonly code: number; readonly message: string };
    }
) & {
  /** It is set while the call waits for an operator to resume it. */
  readonly paused?: true;
};

/** Its methods throw a `StetError` of the kind `not-found` if Stet does not have the call. */
export interface Invocation<Output> {
  /** Waits for the result. */
  attach(options?: WaitOptions): Promise<Output>;
  status(options?: WaitOptions): Promise<InvocationStatus>;
  /** Returns when the cancellation is durable. The handler may still be cleaning up. */
  cancel(options?: WaitOptions): Promise<void>;
}

/** Sends a request about one invocation. */
type Query = <T>(
  verb: keyof Invocation<unknown>,
  options: Pick<JsonRequest, "signal" | "mayTakeLong">,
) => Promise<T>;

const STATES = { created: "pending", started: "running", completed: "succeeded" } as const;

const EXPIRY =
  "A result expires with its retention: see the options idempotencyRetention and " +
  "workflowRetention, or the settings default-idempotency-retention and " +
  "default-workflow-completion-retention";

export function invocationOf<Output>(query: Query): Invocation<Output> {
  async function status(options: WaitOptions = {}): Promise<InvocationStatus> {
    const signal = signalOf(options, "status");
    type Answer = { stage: keyof typeof STATES; error?: InvocationStatus["error"]; paused?: true };
    const { stage, error, paused } = await query<Answer>("status", { signal }).catch(explainExpiry);
    if (error === undefined) return { state: STATES[stage], ...(paused && { paused }) };
    return { state: "failed", error: { code: error.code, message: error.message } };
  }
  return {
    status,
    attach(options = {}) {
      const signal = signalOf(options, "attach");
      return query<Output>("attach", { signal, mayTakeLong: true }).catch(
        async (error: unknown) => {
          // Stet reports an unknown call as a handler's failure. The status tells the two apart.
          if (isError(error, 404, "not found")) await status({ signal });
          throw error;
        },
      );
    },
    async cancel(options = {}) {
      const signal = signalOf(options, "cancel");
      // A cancellation removes a pending call, so a retry does not find it. This check comes first
      // to tell that from a call that never existed.
      await status({ signal });
      await query("cancel", { signal }).catch((error: unknown) => {
        if (!isError(error, 404, "invocation not found")) throw error;
      });
    },
  };
}

function signalOf(options: WaitOptions, owner: string): AbortSignal | undefined {
  warnOfUnknown(options, owner, "signal");
  return options.signal;
}

/** Stet keeps no trace of an expired call, and its own message has to stay that of Restate. */
function explainExpiry(cause: unknown): never {
  if (!isError(cause, 404, "invocation not found")) throw cause;
  throw new StetError("not-found", `invocation not found. ${EXPIRY}`, { status: 404, cause });
}

/** The messages of the ingress are part of its protocol, so a client may compare their start. */
export function isError(error: unknown, status: number, start: string): boolean {
  return error instanceof StetError && error.status === status && error.message.startsWith(start);
}

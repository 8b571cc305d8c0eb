import { assertNever } from "#base/assert";
import type { ErrorCode } from "#core/errors/index";
import { BUDGET_METADATA_KEY } from "#core/model/flow/budget-status";
import { type Failure, RETRY_AFTER_METADATA_KEY } from "#core/model/index";
import { KEY_TAKEN_MESSAGE } from "#core/model/security/tenant-of-call";
import { type BuiltCall, buildCall, type CallToBuild } from "#runtime/calls/build-call";
import type { CallIdDependencies } from "#runtime/calls/call-identity";
import type { HandlerEntry } from "#runtime/calls/handler-cache";
import type { ScopeCheckResult, ScopeOrLimitKeyProblem } from "#runtime/calls/scope-checks";
import { IngressError, invalidArgument } from "./ingress-error.ts";

const TOO_MANY_CALLS = 429;

/**
 * Returns the value from a check of a call's scope or limit key.
 * @throws IngressError that describes the problem if the check failed
 */
export function unwrapFlowCheck<T>(checked: ScopeCheckResult<T>): T {
  if (checked.ok) return checked.value;
  const { problem } = checked;
  const isOff = problem.kind === "scopes-off" || problem.kind === "scoped-objects-off";
  throw new IngressError(isOff ? "FEATURE_DISABLED" : "INVALID_ARGUMENT", describe(problem));
}

function describe(problem: ScopeOrLimitKeyProblem): string {
  switch (problem.kind) {
    case "scope-malformed":
      return `bad scope value: ${problem.reason}`;
    case "scopes-off":
      return "scoped invocations require vqueues to be enabled";
    case "scoped-objects-off":
      return "scope is not supported for Virtual Object targets";
    case "limit-key-malformed":
      return `invalid limit-key: ${problem.reason}`;
    case "limit-key-without-scope":
      return "limit-key requires a scope to be set";
    default:
      return assertNever(problem);
  }
}

/**
 * Builds a call, or throws if it is invalid.
 *
 * @throws IngressError if the call does not state its cost, or if its priority or list is invalid
 */
export function buildCallOrThrow(
  entry: HandlerEntry,
  call: CallToBuild,
  sources: CallIdDependencies,
): BuiltCall {
  const built = buildCall(entry, call, sources);
  if (built.problem !== undefined) throw invalidArgument(built.problem);
  return built;
}

/**
 * Converts the failure with which a limit refused a send into an error. Only a 429 is worth
 * retrying.
 */
export function limitRefusalError(
  failure: Failure,
  code: ErrorCode = "LIMIT_EXCEEDED",
): IngressError {
  if (failure.message === KEY_TAKEN_MESSAGE)
    return new IngressError("INVOCATION_CONFLICT", failure.message);
  if (failure.code !== TOO_MANY_CALLS) return invalidArgument(failure.message);
  return new IngressError(code, failure.message, retryAfterHeader(failure), budgetTextOf(failure));
}

/** Returns the description of the spent budget in a refusal, or undefined if it has none. */
export function budgetTextOf({ code, metadata }: Failure): string | undefined {
  if (code !== TOO_MANY_CALLS) return undefined;
  return metadata?.find(([name]) => name === BUDGET_METADATA_KEY)?.[1];
}

/**
 * Returns the name and value of the `retry-after` header, or an empty list if the failure has no
 * retry time.
 */
export function retryAfterHeader({ code, metadata }: Failure): readonly string[] {
  if (code !== TOO_MANY_CALLS) return [];
  const seconds = metadata?.find(([name]) => name === RETRY_AFTER_METADATA_KEY)?.[1] ?? "";
  // Accept only digits: handlers can produce such a failure too, and their arbitrary text must not
  // become a header.
  return /^\d{1,10}$/.test(seconds) ? [RETRY_AFTER_METADATA_KEY, seconds] : [];
}

import { assertNever } from "#base/assert";
import { type CallFlow, type Failure, RETRY_AFTER } from "#core/model/index";
import { type FlowFacts, type FlowSource, findFlow } from "#runtime/calls/call-flow";
import { findGroupProblem, type GroupedCall, withGroup } from "#runtime/calls/call-group";
import type { Checked, FlowProblem } from "#runtime/calls/scope-checks";
import { IngressError, invalidArgument } from "./ingress-error.ts";

const TOO_MANY_CALLS = 429;

/**
 * Unwraps what passed its checks.
 *
 * @throws IngressError with what is wrong
 */
export function accept<T>(checked: Checked<T>): T {
  if (checked.ok) return checked.value;
  const { problem } = checked;
  const isOff = problem.kind === "scopes-off" || problem.kind === "scoped-objects-off";
  throw new IngressError(isOff ? "FEATURE_DISABLED" : "INVALID_ARGUMENT", describe(problem));
}

function describe(problem: FlowProblem): string {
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

/** @throws IngressError if the call does not say its cost, or asks for a wrong priority */
export function acceptFlow(handler: FlowSource, call: FlowFacts): CallFlow | undefined {
  const found = findFlow(handler, call);
  if (found?.problem !== undefined) throw invalidArgument(found.problem);
  return found?.flow;
}

/** @throws IngressError if the group of the call cannot take it */
export function acceptGroup(
  flow: CallFlow,
  handler: FlowSource,
  call: GroupedCall,
): CallFlow | undefined {
  const grouped = withGroup(flow, handler.flow, call);
  const problem = findGroupProblem(grouped);
  if (problem !== undefined) throw invalidArgument(problem);
  return grouped;
}

/** The failure with which a limit has answered a send. Unless it is 429, trying again is no use. */
export function refusalOfLimit(failure: Failure): IngressError {
  if (failure.code !== TOO_MANY_CALLS) return invalidArgument(failure.message);
  return new IngressError("TOO_MANY_REQUESTS", failure.message, retryAfterHeader(failure));
}

/** Name and value of the header that says when to try again, if the failure knows that. */
export function retryAfterHeader({ code, metadata }: Failure): readonly string[] {
  if (code !== TOO_MANY_CALLS) return [];
  const seconds = metadata?.find(([name]) => name === RETRY_AFTER)?.[1] ?? "";
  // Handlers can write such a failure too, and their text must not become a header.
  return /^\d{1,10}$/.test(seconds) ? [RETRY_AFTER, seconds] : [];
}

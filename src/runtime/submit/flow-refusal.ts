import { assertNever } from "#base/assert";
import type { CallFacts } from "#core/model/call-template";
import type { CallFlow } from "#core/model/index";
import { type FlowSource, findFlow } from "#runtime/calls/call-flow";
import type { Checked, FlowProblem } from "#runtime/calls/scope-checks";
import { IngressError, invalidArgument } from "./ingress-error.ts";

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
export function acceptFlow(handler: FlowSource, call: CallFacts): CallFlow | undefined {
  const found = findFlow(handler, call);
  const problem = found?.costProblem ?? found?.headerProblem;
  if (problem !== undefined) throw invalidArgument(problem);
  return found?.flow;
}

import { traitsOfCommand } from "#core/journal/index";
import { canWriteState, type InvocationTarget } from "#core/model/index";

/**
 * Returns the reason why this type of handler must not send this command, or undefined if it may.
 */
export function findFailedPrecondition(
  type: number,
  { serviceType, handlerType }: InvocationTarget,
): string | undefined {
  const needs = traitsOfCommand(type)?.needs;
  if (needs === undefined) return undefined;
  if (needs === "promises") {
    if (serviceType === "workflow") return undefined;
    return "unsupported entry type, only Workflow services support it";
  }
  if (serviceType === "service") {
    return "unsupported entry type, this service type doesn't have state access";
  }
  if (needs === "state" || canWriteState(handlerType)) return undefined;
  return "unsupported entry type, this handler type cannot write state";
}

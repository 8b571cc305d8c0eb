import { endStateOf } from "#core/journal/invocation-state";
import { isEventService } from "#core/model/index";
import type { CountedEnd } from "#core/state-machine/index";
import type { Metrics } from "#platform/telemetry/index";

/**
 * With five outcomes, these handlers and `other` fill a family's 2,000 series. The family's own
 * overflow would drop the outcome, and so hide failures from the alert.
 */
const HANDLERS_MAX = 399;

/** Returns the function that counts an ended invocation. Events have their own metrics. */
export function endCounter({ endedInvocations }: Metrics["partition"]): (end: CountedEnd) => void {
  const named = new Map<string, Set<string>>();
  let namedCount = 0;
  const isNamed = (service: string, handler: string): boolean => {
    if (named.get(service)?.has(handler)) return true;
    if (namedCount === HANDLERS_MAX) return false;
    named.set(service, (named.get(service) ?? new Set<string>()).add(handler));
    namedCount++;
    return true;
  };
  return (end) => {
    const { service, handler } = end.target;
    if (isEventService(service)) return;
    const outcome = end.isRefused ? "refused" : endStateOf(end);
    if (isNamed(service, handler)) endedInvocations.with(service, handler, outcome).add();
    else endedInvocations.with("other", "other", outcome).add();
  };
}

/**
 * Holds a node's attempts at an app to the app's bound. Flow control does that for the cluster, but
 * a call has only one limit, so it misses the handlers that have one of their own.
 */
import { countsForApp } from "#runtime/schema/app-bound";
import type { SchemaView } from "#runtime/schema/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { SlotClaim } from "../invoker-contract.ts";
import { latestDeploymentOf } from "./deployment-work.ts";
import type { AppSlots, SlotQuota } from "./slot-quota.ts";

/** Returns the name of the slots that a service shares with its app. No service has a slash. */
export function appSlotsNameOf(schema: SchemaView, service: string): string | undefined {
  const bound = schema.appBounds?.get(service);
  return bound && `/${bound.pattern}`;
}

/** Returns undefined if the invocation's next attempt needs no slot of an app. */
export function appSlotsOf(
  schema: SchemaView,
  { target, pinnedId, host }: ActiveInvocation,
): AppSlots | undefined {
  const { service, handler } = target;
  const name = appSlotsNameOf(schema, service);
  const isOnFailure = () => schema.resolveHandler(service, handler)?.failureOf !== undefined;
  if (name === undefined || !countsForApp(target, isOnFailure)) return undefined;
  // With a stream in both directions, a parent would keep the slot that its child needs.
  const id = pinnedId ?? latestDeploymentOf(schema, service, handler);
  if ((id && schema.deployment(id)?.protocolMode) !== "request-response") return undefined;
  const slotsMax = host.concurrencyOf?.(name.slice(1));
  return { name, slotsMax, line: `${service}/${handler}` };
}

export function slotClaimOf(quota: SlotQuota, active?: ActiveInvocation): SlotClaim | undefined {
  if (active?.holdsSlot) return { isHeld: true };
  if (active?.phase !== "ready" || active.app === undefined) return undefined;
  const passAppBound = () => {
    quota.abandon(active);
    active.app = undefined;
    quota.acquire(active);
  };
  return { isHeld: false, passAppBound };
}

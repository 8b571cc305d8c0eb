/** The rule that turns on the feature `waits` in a partition, and carries its settings. */

import { nameToLimitComponent } from "#core/model/flow/flow-metadata";
import type { LimitScopes } from "#core/model/flow/limit-scopes";
import type { InvocationMetadata, InvocationTarget } from "#core/model/index";
import type { PartitionRule } from "../command.ts";
import type { PartitionState } from "../partition-state.ts";

/**
 * A partition rule that turns on the format feature `waits`, which includes time-limited leases on
 * slots. Without this rule, log records are applied as in data format 5, so that replaying an old
 * log gives the same rows.
 */
export interface WaitsFeatureRule {
  readonly kind: "waits";
  /**
   * The limits of handlers whose limit path is constant, that is, uses no value of the call. They
   * also apply to calls that were accepted earlier.
   */
  readonly handlerLimits: readonly HandlerLimit[];
  /** The services that run while a paused cluster holds back the others. Empty at other times. */
  readonly released: readonly string[];
  /** Decides whether a refusal may tell a tenant how much of a budget is left. */
  readonly limitScopes?: LimitScopes | undefined;
  /** Turns on the format feature `isolated-failures`. */
  readonly isolatesFailures?: boolean | undefined;
  /** Turns on the format feature `pause-refunds` for permits and queued calls. */
  readonly refundsPauses?: boolean | undefined;
  /** Turns on the format feature `spared-sends`. */
  readonly sparesSends?: boolean | undefined;
}

export interface HandlerLimit {
  readonly service: string;
  readonly handler: string;
  readonly path: string;
}

interface WaitIndex {
  readonly rule: WaitsFeatureRule | undefined;
  /** The limit path of each handler, by service name and then by handler name. */
  readonly limits: ReadonlyMap<string, ReadonlyMap<string, string>>;
  readonly releasedPaths: ReadonlySet<string>;
}

/**
 * The prefix of the pseudo limit path at which a service's calls wait while a paused cluster holds
 * that service back. No real scope or queue begins with it.
 */
const HELD_MARK = "#:";

/**
 * Caches the `WaitIndex` of each list of partition rules. Every start of a call reads the index,
 * and the rules rarely change.
 */
const indexes = new WeakMap<readonly PartitionRule[], WaitIndex>();

function indexOf(rules: readonly PartitionRule[]): WaitIndex {
  const known = indexes.get(rules);
  if (known !== undefined) return known;
  const rule = rules.find((each) => each.kind === "waits");
  const limits = new Map<string, Map<string, string>>();
  for (const { service, handler, path } of rule?.handlerLimits ?? []) {
    limits.set(service, (limits.get(service) ?? new Map<string, string>()).set(handler, path));
  }
  const index = { rule, limits, releasedPaths: new Set(rule?.released.map(heldServicePathOf)) };
  indexes.set(rules, index);
  return index;
}

export function waitsFeatureRuleOf(rules: readonly PartitionRule[]): WaitsFeatureRule | undefined {
  return indexOf(rules).rule;
}

export function hasWaitsFeature(state: PartitionState): boolean {
  return waitsFeatureRuleOf(state.rules()) !== undefined;
}

export function isolatesFailures(state: PartitionState): boolean {
  return waitsFeatureRuleOf(state.rules())?.isolatesFailures === true;
}

export function refundsPauses(state: PartitionState): boolean {
  return waitsFeatureRuleOf(state.rules())?.refundsPauses === true;
}

/** Returns undefined in an earlier format, whose messages must not have this field. */
export function sparesSends(state: PartitionState): true | undefined {
  return waitsFeatureRuleOf(state.rules())?.sparesSends || undefined;
}

/**
 * Returns the limit path that a handler's metadata currently names. Returns undefined if there is
 * none, or if the path depends on a value of the call.
 */
export function handlerLimitOf(
  rules: readonly PartitionRule[],
  { service, handler }: InvocationTarget,
): string | undefined {
  const { limits } = indexOf(rules);
  return limits.size === 0 ? undefined : limits.get(service)?.get(handler);
}

/**
 * Returns the limit path that a call counts against. A call keeps the `stet.limit` with which it
 * was accepted, since it may be pinned to a deployment that still uses the old provider. If it had
 * none, or only the default path of its service or handler, the handler's current limit applies.
 */
export function effectiveLimitPathOf(
  rules: readonly PartitionRule[],
  { target, flow }: Pick<InvocationMetadata, "target" | "flow">,
): string | undefined {
  const [accepted, present] = [flow?.limit, handlerLimitOf(rules, target)];
  if (accepted === undefined || present === undefined || accepted === present) {
    return accepted ?? present;
  }
  const service = nameToLimitComponent(target.service);
  const shortForms = [service, `${service}/${nameToLimitComponent(target.handler)}`];
  return shortForms.includes(accepted) ? present : accepted;
}

/**
 * Returns the pseudo limit path at which a service's flow-controlled calls wait while a paused
 * cluster holds that service back.
 */
export function heldServicePathOf(service: string): string {
  return `${HELD_MARK}${nameToLimitComponent(service)}`;
}

/** Whether a path is that of a service which a paused cluster still holds back. */
export function isHeldServicePath(rules: readonly PartitionRule[], path: string): boolean {
  const { releasedPaths } = indexOf(rules);
  return releasedPaths.size > 0 && path.startsWith(HELD_MARK) && !releasedPaths.has(path);
}

export function isServiceHeld(rules: readonly PartitionRule[], service: string): boolean {
  return (
    indexOf(rules).releasedPaths.size > 0 && isHeldServicePath(rules, heldServicePathOf(service))
  );
}

/**
 * Reads the limit, cost and priority of a call. This must happen before its contents are encrypted.
 */

import {
  asLimitComponent,
  type CallTemplate,
  findHeaderValue,
  type ParseResult,
  readTemplateField,
  type TemplateField,
  type TemplateInput,
  type UnreadableField,
  valueAsLimitComponent,
} from "#core/model/flow/call-template";
import {
  type CostAmountsTemplate,
  type HandlerFlow,
  parsePriority,
} from "#core/model/flow/flow-metadata";
import { MISSING_LIMIT_PART, separateScopeLevel } from "#core/model/flow/limit-scopes";
import {
  type CallFlow,
  type CostAmounts,
  PRIORITY_HEADER,
  UNREADABLE_COST,
} from "#core/model/index";
import { scopeOfTenant } from "#core/model/security/tenant";
import type { LimitNames } from "#runtime/schema/types";

/**
 * Called when a template in a handler's metadata finds no value. `detail` contains no user data.
 */
export type TemplateFailureReporter = (
  metadata: "limit" | "cost" | "used" | "group",
  detail: string,
) => void;

/** The parts of a handler that flow control needs. */
export interface HandlerFlowContext {
  readonly flow: HandlerFlow | undefined;
  readonly resolved?: { readonly isShared?: boolean | undefined };
  /** Whether all nodes run a version that can read stored flow control data. */
  allowsFlow(): boolean;
  /**
   * Whether the cluster has enabled the data format feature `waits`. With it, every call acquires
   * its scope's limit before other limits.
   */
  allowsWaits(): boolean;
  /** Whether the cluster has enabled the data format feature `tenant-calls`. */
  allowsTenants(): boolean;
  /** The names of the limits that registered services use. */
  readonly limitNames?: LimitNames | undefined;
  readonly reportUnreadable: TemplateFailureReporter;
}

/**
 * A call's limit, cost and priority, and the `problem` if any of them is invalid. That message
 * quotes no user data, since it may be stored unencrypted.
 */
export interface ParsedCallFlow {
  /** An unreadable cost appears as `UNREADABLE_COST`, and an invalid priority is left out. */
  readonly flow: CallFlow;
  readonly problem: string | undefined;
}

const OTHER_LEVEL_MESSAGE =
  "a call with a tenant's or an end user's token stays in its scope, and its value for " +
  "stet.limit may name another tenant's level. Take the tenant from {scope}. Write the first " +
  "part of the limit yourself, or declare NAME/* in stet.rules for each name that it may have";

const AMOUNT = /^\s*\d+(?:\.\d+)?(?:[eE][+-]?\d+)?\s*$/;

/**
 * Returns a call's limit, cost and priority. Returns undefined if neither the handler's metadata
 * nor the priority header sets any, or if some node cannot read flow control data yet.
 *
 * @param tenant see `CallFlow.tenant`
 */
export function readCallFlowControl(
  source: HandlerFlowContext,
  call: TemplateInput,
  tenant: string | undefined,
): ParsedCallFlow | undefined {
  const declared = source.flow;
  const header = findHeaderValue(call.headers, PRIORITY_HEADER);
  if ((declared === undefined && header === undefined) || !source.allowsFlow()) return undefined;
  const requested: ParseResult<number | undefined> =
    header === undefined ? { ok: true, value: undefined } : parsePriority(header.trim());
  const { units, problem } = readCost(source, call);
  const hasBoth = call.scope !== undefined && declared?.limit !== undefined;
  const scope = call.scope ?? scopeOfTenant(tenant);
  const limit = declared?.limit && readLimit(declared.limit, { ...call, scope }, source);
  const flow: CallFlow = {
    ...(hasBoth && !source.allowsWaits() && { isScopeFirst: true }),
    limit: limit?.path,
    cost: units,
    priority: declared?.priority ?? (requested.ok ? requested.value : undefined),
  };
  if (!requested.ok)
    return { flow, problem: `bad header ${PRIORITY_HEADER}: ${requested.problem}` };
  const isConfined = tenant !== undefined && source.resolved?.isShared !== true;
  const isOutside = isConfined && limit?.namedScopes.some((named) => named !== tenant);
  return { flow, problem: problem ?? (isOutside ? OTHER_LEVEL_MESSAGE : undefined) };
}

/** Returns the level of a scope that has the name of a limit, and undefined for any other. */
export function findScopeLevel(
  source: HandlerFlowContext,
  scope: string | undefined,
): string | undefined {
  const isTaken =
    scope !== undefined && source.limitNames?.all.has(scope) && source.allowsTenants();
  return isTaken ? separateScopeLevel(scope) : undefined;
}

/** Returns the path of a call's limit, and the scopes whose levels the call's values may name. */
function readLimit(
  parts: readonly CallTemplate[],
  call: TemplateInput,
  source: HandlerFlowContext,
): { readonly path: string; readonly namedScopes: readonly string[] } {
  const { limitNames, reportUnreadable: report } = source;
  const fill = (part: CallTemplate[number]): string => {
    const value = typeof part === "string" ? part : readTemplateField(part, call, "never");
    if (typeof value === "string") return value;
    report("limit", `${value.problem}, so such calls count under "${MISSING_LIMIT_PART}"`);
    return MISSING_LIMIT_PART;
  };
  const texts = parts.map((part) => part.map(fill).join(""));
  const isChosen = parts.map((part) =>
    part.some((each) => typeof each !== "string" && each.kind !== "scope"),
  );
  const toComponent = (part: CallTemplate, depth: number): string => {
    const text = texts[depth] as string;
    // A tenant's name stays as it is, since `{scope}` has to give the same level.
    const isTenant = depth === 1 && limitNames?.perTenant.has(String(parts[0]?.[0]));
    if (isChosen[depth] && !isTenant && source.allowsTenants()) return valueAsLimitComponent(text);
    const isScope = depth === 0 && part.length === 1 && typeof part[0] !== "string";
    return (isScope ? findScopeLevel(source, text) : undefined) ?? asLimitComponent(text);
  };
  const components = parts.map(toComponent);
  const [first = ""] = components;
  // A first part that is no limit's name may be a scope's. A hashed value names no scope.
  const mayBeScope = [
    isChosen[0] && !limitNames?.all.has(first),
    (isChosen[0] || isChosen[1]) && limitNames?.perTenant.has(first),
  ];
  const namedScopes = components.filter(
    (name, depth) => mayBeScope[depth] && name === texts[depth] && name !== MISSING_LIMIT_PART,
  );
  return { path: components.join("/"), namedScopes };
}

function readCost({ flow, reportUnreadable }: HandlerFlowContext, call: TemplateInput) {
  let problem: string | undefined;
  const units: CostAmounts = (flow?.cost ?? []).map(([unit, amount]) => {
    const count = readAmount(amount, call, Number.isSafeInteger);
    if (count === 0 && typeof amount !== "number" && mayBeUnset(amount, call)) {
      const doubt = `{${amount.text}} is 0 or not set, so such calls cost no ${unit}`;
      reportUnreadable("cost", `${doubt}. Make the field optional to refuse calls that lack it`);
    }
    if (typeof count === "number") return [unit, count];
    const reason = `${count.problem}, and stet.cost takes the ${unit} from it`;
    reportUnreadable("cost", reason);
    problem ??= `the cost of the call cannot be read: ${reason}`;
    return [unit, UNREADABLE_COST];
  });
  return { units, problem };
}

/** Protobuf clients send the same message for a cost of 0 and for one that they forgot to set. */
function mayBeUnset(amount: TemplateField, call: TemplateInput): boolean {
  return typeof readTemplateField(amount, call, "if-sent") !== "string";
}

/**
 * Reads from an invocation's result how many units it used. The work is done, so Stet cannot refuse
 * anything here: it rounds a fraction up, and leaves out a unit that it cannot read.
 * @param results the result of a single call, or each call's part of the result of a batch
 */
export function readUsedUnits(
  template: CostAmountsTemplate,
  results: readonly Uint8Array[],
  report: TemplateFailureReporter,
): CostAmounts {
  const all = results.map((payload) => ({
    key: undefined,
    scope: undefined,
    headers: [],
    payload,
  }));
  return template.flatMap(([unit, amount]) => {
    let sum = 0;
    for (const input of all) {
      const count = readAmount(amount, input, (number) => number <= Number.MAX_SAFE_INTEGER);
      if (typeof count !== "number") {
        report(
          "used",
          `${count.problem}, so such calls keep their cost in ${unit}, if they have one`,
        );
        return [];
      }
      sum += count;
    }
    return [[unit, Math.min(Math.ceil(sum), Number.MAX_SAFE_INTEGER)] as const];
  });
}

/**
 * Returns a constant amount, or reads it from a field of the call. Accepts the forms `1200.0`,
 * `1.2e3` and `"1200"` too, in which programs write amounts.
 */
function readAmount(
  amount: CostAmountsTemplate[number][1],
  call: TemplateInput,
  isAllowed: (count: number) => boolean,
): number | UnreadableField {
  if (typeof amount === "number") return amount;
  const text = readTemplateField(amount, call, "always");
  if (typeof text !== "string") return text;
  if (AMOUNT.test(text) && isAllowed(Number(text))) return Number(text);
  return { problem: `{${amount.text}} is no whole number from 0 on` };
}

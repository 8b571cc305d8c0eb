/** Typed options of services and handlers, and the `stet.*` metadata that they stand for. */
import type { Duration } from "@restatedev/restate-sdk/fetch";
import { findToolNameProblem } from "#core/model/tools";
import { warn } from "#libraries/client/options";
import { listOf, printDuration, refuseUndefinedLimits, refuseUnknown } from "./checks.ts";
import { type CallRate, keysOf, publishRules, requireUnits, type SelectedLimit } from "./limit.ts";
import type { AboutField, Amount, Field } from "./paths.ts";
import { type ScheduleOption, scheduleMetadata } from "./schedule.ts";

/** From 1 (urgent) to 5. Without one, a call has the priority of its caller, or 3. */
export type Priority = 1 | 2 | 3 | 4 | 5;

/** No option has this type, so the compiler's message says what is missing. */
export interface Needs<Text extends string> {
  readonly "this option needs": Text;
}

/** Makes `cost` necessary if the limit has units, and impossible otherwise. */
export type CostIsFor<Unit> = [Unit] extends [never]
  ? { readonly cost?: Needs<"a limit with units">; readonly used?: never }
  : { readonly cost: unknown };

interface FlowOptions<Input, Output, Unit extends string> {
  /** The limit that calls count against. Its keys are fields: `mail.of("{$.user}")`. */
  readonly limit?: SelectedLimit<Unit, NoInfer<Field<Input>>>;
  /** What each start reserves: a number, or a field of the input such as `"{$.maxTokens}"`. */
  readonly cost?: NoInfer<Readonly<Record<Unit, Amount<Input>>>>;
  /** What the call has really used, as a field of its result. */
  readonly used?: NoInfer<Readonly<Record<Unit, Amount<Output>>>>;
  /** How many calls run at a time, for a handler without `limit`. */
  readonly concurrency?: number;
  /** How many calls start in a period, for a handler without `limit`. */
  readonly rate?: CallRate;
  readonly priority?: Priority;
  /** Runs only the last of many calls, after `quiet` without a newer one. */
  readonly debounce?: { readonly quiet: Duration; readonly maxWait?: Duration };
  /** Runs many calls as one. The handler takes a list, and returns one or nothing. */
  readonly batch?: {
    readonly max?: number;
    readonly maxWait?: Duration;
    readonly quiet?: Duration;
  };
  /** Runs one call at a time, and says what happens to the others. */
  readonly singleton?: "join" | "refuse" | "replace" | "next";
  /** The fields whose values name the calls that are combined. `all` combines all object keys. */
  readonly group?: NoInfer<Field<Input> | readonly Field<Input>[]> | "all";
  /** The values of the input that lists of invocations show. */
  readonly about?: NoInfer<readonly AboutField<Input>[]>;
}

type Without<Name extends string> = { readonly [Each in Name]?: never };
type OnlyOne<Name extends string, All extends string = Name> = Name extends unknown
  ? { readonly [Each in Name]: unknown } & Without<Exclude<All, Name>>
  : never;
type Grouping = "debounce" | "batch" | "singleton";

/** The options for the calls of a handler, or for those of all handlers of a service. */
export type CallOptions<Input, Output, Unit extends string> = FlowOptions<Input, Output, Unit> &
  NoInfer<CostIsFor<Unit>> &
  NoInfer<
    unknown extends Input
      ? unknown
      : [Input] extends [readonly unknown[]]
        ? unknown
        : { readonly batch?: Needs<"an input that is a list"> }
  > &
  (Without<"limit"> | Without<"concurrency" | "rate">) &
  (OnlyOne<Grouping> | Without<Grouping | "group">);

export interface ToolOption {
  /**
   * Offers the handler to MCP clients, under this name. With `once`, a call with the same
   * arguments joins the earlier one instead of running again.
   */
  readonly tool?: string | { readonly name: string; readonly once?: boolean };
}

/** Says whether calls need a scope, and what their handlers reach. See the manual on tenants. */
export type ScopeRule = (typeof SCOPE_RULES)[number];
const SCOPE_RULES = [
  "confined",
  "required",
  "inherit, required",
  "inherit",
  "shared",
  "none",
] as const;

/** The options that only a whole service has. */
export interface ServiceSettings {
  readonly scope?: ScopeRule;
  readonly expiresAfter?: Duration | "never";
  readonly onExpiry?: string;
  readonly index?: readonly string[];
}

type Metadata = Record<string, string>;
type AnyCallOptions = FlowOptions<unknown, unknown, string>;

const CALL_OPTIONS =
  "limit, cost, used, concurrency, rate, priority, debounce, batch, singleton, group, about";
export const SERVICE_OPTIONS = `scope, expiresAfter, onExpiry, index, ${CALL_OPTIONS}`;
export const HANDLER_OPTIONS = `tool, schedule, ${CALL_OPTIONS}`;

/**
 * Returns the metadata for a plain service of the SDK, with the rules of all limits that are
 * declared so far. Unlike `stet.service`, it confines the service only if `scope` says so.
 */
export function metadata<Unit extends string = never>(
  options?: CallOptions<never, never, Unit> & ServiceSettings,
): Metadata;
export function metadata(options: object = {}): Metadata {
  refuseUnknown(options, "A service", SERVICE_OPTIONS);
  return serviceMetadata(options, "A service");
}

/**
 * Returns a function that makes the metadata for a plain handler of the SDK, whose templates it
 * checks against these types: `stet.handlerMetadata<Order>()({ singleton: "join", … })`.
 */
export function handlerMetadata<Input, Output = never>() {
  return <Unit extends string = never>(
    options: CallOptions<Input, Output, Unit> & ToolOption & ScheduleOption<Input>,
  ): Metadata => {
    refuseUnknown(options, "A handler", HANDLER_OPTIONS);
    return metadataOfHandler(options as AnyCallOptions, "A handler");
  };
}

export function metadataOfHandler(
  options: AnyCallOptions & ToolOption & ScheduleOption,
  owner: string,
): Metadata {
  const { tool, schedule: _, ...others } = options;
  return {
    ...callMetadata(others, owner),
    ...(tool !== undefined && toolMetadata(tool, owner)),
    ...scheduleMetadata(options, owner),
  };
}

function toolMetadata(tool: NonNullable<ToolOption["tool"]>, owner: string): Metadata {
  const { name, once, ...others } = typeof tool === "object" ? tool : { name: tool, once: false };
  refuseUnknown(others, "tool", "name, once");
  if (typeof name !== "string") throw new TypeError(`${owner} needs a name for its tool`);
  const problem = findToolNameProblem(name);
  if (problem !== undefined) throw new TypeError(`${owner} has the tool "${name}", but ${problem}`);
  return withPrefix({ tool: name, "tool.once": once || undefined });
}

export function serviceMetadata(options: AnyCallOptions & ServiceSettings, owner: string) {
  const { scope, expiresAfter, onExpiry, index, ...others } = options;
  // Released versions have taken null for "none", and the server knows further spellings.
  if (scope !== undefined && !SCOPE_RULES.includes(scope)) {
    warn(`${owner} has the unknown scope ${scope}. Write one of "${SCOPE_RULES.join('", "')}"`);
  }
  const own = withPrefix({
    scope: scope === "none" ? undefined : scope,
    "expires-after":
      expiresAfter === "never" ? expiresAfter : printDuration(expiresAfter, "expiresAfter"),
    "on-expiry": onExpiry,
    index: index?.join(", "),
    rules: publishRules(),
  });
  return { ...own, ...callMetadata(others, owner) };
}

function callMetadata(options: AnyCallOptions, owner: string): Metadata {
  const { limit, cost, used, concurrency, rate, priority } = options;
  const { debounce, batch, singleton, group, about } = options;
  refuseUndefinedLimits(options, owner);
  if (limit !== undefined) requireUnits(limit, cost ?? {}, "cost");
  if (limit !== undefined && used !== undefined) requireUnits(limit, used, "used");
  return withPrefix({
    limit: limit && [limit.name, ...keysOf(limit, () => "{scope}")].join("/"),
    cost: cost && printPairs(cost),
    used: used && printPairs(used),
    concurrency,
    rate,
    priority,
    debounce: debounce && printWaits(debounce, "debounce"),
    batch: batch && printWaits(batch, "batch"),
    singleton,
    group: group && listOf(group).join("/"),
    about: about?.join(", "),
  });
}

function printWaits(waits: NonNullable<AnyCallOptions["batch"]>, owner: string): string {
  const { max, maxWait, quiet } = waits;
  refuseUnknown(waits, owner, "max, quiet, maxWait");
  return printPairs({
    max,
    quiet: printDuration(quiet, "quiet"),
    "max-wait": printDuration(maxWait, "maxWait"),
  });
}

function printPairs(values: object): string {
  return setEntries(values)
    .map(([name, value]) => `${name}=${value}`)
    .join(", ");
}

function withPrefix(values: object): Metadata {
  return Object.fromEntries(setEntries(values).map(([name, it]) => [`stet.${name}`, `${it}`]));
}

function setEntries(values: object): [string, unknown][] {
  return Object.entries(values).filter(([, value]) => value !== undefined);
}

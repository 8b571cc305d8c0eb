/** Parses the flow-control metadata of services and handlers, such as `stet.limit`. */

import { findScopeNameProblem } from "../ids/scope-name.ts";
import type { TemplateField } from "./call-template.ts";
import {
  type CallTemplate,
  compileTemplate,
  type ParseResult,
  shortHexHashOf,
} from "./call-template.ts";
import { CALLS_UNIT, PRIORITIES } from "./flow.ts";
import { checkFlowSettings, FlowSettingError } from "./flow-settings.ts";
import { GROUP_POLICY_PARSERS, type HandlerGroupSettings } from "./group-metadata.ts";
import { parseAmount } from "./rate-text.ts";

/** The keys of the flow-control metadata, without the prefix `stet.`. */
export const FLOW_METADATA = [
  "limit",
  "cost",
  "used",
  "concurrency",
  "rate",
  "priority",
  "group",
  "debounce",
  "batch",
  "singleton",
] as const;
export type FlowMetadataName = (typeof FLOW_METADATA)[number];
export type FlowMetadataTexts = { readonly [Field in FlowMetadataName]?: string | undefined };

/** For each unit, a fixed amount or the field from which to read the amount. */
export type CostAmountsTemplate = readonly (readonly [
  unit: string,
  count: number | TemplateField,
])[];

/** A handler's compiled flow-control metadata, from which each call gets its `CallFlow`. */
export interface HandlerFlow {
  /** One template for each component of the limit's path. */
  readonly limit: readonly CallTemplate[] | undefined;
  readonly cost: CostAmountsTemplate;
  /** The units actually used, which are read from the result. */
  readonly used: CostAmountsTemplate | undefined;
  readonly priority: number | undefined;
  readonly group?: HandlerGroupSettings | undefined;
}

/** A service or a handler, with the texts of its flow-control metadata. */
export interface FlowDeclaration {
  readonly name: string;
  readonly texts: FlowMetadataTexts;
  readonly isWorkflowRun?: boolean;
  /**
   * True if an operator has switched off the handler's debounce, batch or singleton. The metadata
   * `stet.group`, which normally requires one of them, is then not an error.
   */
  readonly isUncombined?: boolean;
}

/**
 * Receives each invalid field of the flow-control metadata, with the reason. An invalid field has
 * no effect.
 */
export type OnFlowProblem = (
  declaration: FlowDeclaration,
  field: FlowMetadataName,
  problem: string,
) => void;

export const LIMIT_COMPONENTS_MAX = 3;
export const COST_UNITS_MAX = 8;
/** The ways to combine calls. A handler uses at most one. */
export const GROUP_POLICY_FIELDS = ["debounce", "batch", "singleton"] as const;
const CONCURRENCY_MAX = 2 ** 32 - 1;
/**
 * A service or handler name that is not a valid component of a limit path is cut to this many
 * characters, followed by part of its hash.
 */
const NAME_START_LENGTH = 27;

export function isFlowMetadata(name: string): name is FlowMetadataName {
  return FLOW_METADATA.some((each) => each === name);
}

/** Picks the flow-control fields out of the metadata. */
export function flowMetadataTextsOf(
  metadata: Readonly<Record<string, string>> | undefined,
): FlowMetadataTexts {
  const present = FLOW_METADATA.filter((field) => metadata?.[`stet.${field}`] !== undefined);
  return Object.fromEntries(present.map((field) => [field, metadata?.[`stet.${field}`]]));
}

/**
 * Compiles the flow-control metadata of a handler. The handler's fields override those of its
 * service. Returns undefined if neither sets any.
 */
export function compileFlow(
  service: FlowDeclaration,
  handler: FlowDeclaration,
  onProblem: OnFlowProblem = () => {},
): HandlerFlow | undefined {
  function read<T>(
    field: FlowMetadataName,
    parse: (text: string) => ParseResult<T>,
  ): T | undefined {
    const general = readField(service, field, parse, onProblem);
    return readField(handler, field, parse, onProblem) ?? general;
  }
  const named = read("limit", parseLimitTemplate);
  const shortPaths = [[service], [service, handler]].filter((declarations) => {
    const declaration = declarations.at(-1) ?? service;
    if (readConcurrencyAndRates(declaration, onProblem) === undefined) return false;
    if (named === undefined) return true;
    const field = declaration.texts.concurrency === undefined ? "rate" : "concurrency";
    onProblem(
      declaration,
      field,
      "it cannot go with stet.limit; set a rule for that limit instead",
    );
    return false;
  });
  const flow: HandlerFlow = {
    limit: named ?? shortPaths.at(-1)?.map(({ name }) => [nameToLimitComponent(name)]),
    cost: read("cost", parseUnitsTemplate) ?? [],
    used: read("used", parseUsedTemplate),
    priority: read("priority", parsePriority),
    group: readGroup(service, handler, onProblem),
  };
  const { cost, ...others } = flow;
  const isEmpty = cost.length === 0 && Object.values(others).every((each) => each === undefined);
  return isEmpty ? undefined : flow;
}

/**
 * Adapts a handler's flow control to a call without input and headers, such as that of
 * `stet.on-expiry`. It drops what would read them: costs that are not fixed, and the limit path
 * from the first such component on. The call also joins no debounce, batch or singleton.
 */
export function flowForCallWithoutInput(flow: HandlerFlow): HandlerFlow {
  const readsInput = (part: CallTemplate[number]) =>
    typeof part !== "string" && (part.kind === "path" || part.kind === "header");
  const end = flow.limit?.findIndex((level) => level.some(readsInput)) ?? -1;
  const limit = end < 0 ? flow.limit : end > 0 ? flow.limit?.slice(0, end) : undefined;
  const cost = flow.cost.filter(([, amount]) => typeof amount === "number");
  return { ...flow, limit, cost, group: undefined };
}

function readGroup(
  service: FlowDeclaration,
  handler: FlowDeclaration,
  onProblem: OnFlowProblem,
): HandlerGroupSettings | undefined {
  const [general, own] = [service, handler].map((declaration) => {
    const [field, second] = GROUP_POLICY_FIELDS.filter(
      (each) => declaration.texts[each] !== undefined,
    );
    if (second !== undefined) onProblem(declaration, second, `it cannot go with stet.${field}`);
    const policy = field && readField(declaration, field, GROUP_POLICY_PARSERS[field], onProblem);
    return { policy, name: readField(declaration, "group", compileTemplate, onProblem) };
  });
  const policy = own?.policy ?? general?.policy;
  if (policy?.mode === "batch" && handler.isWorkflowRun === true) {
    onProblem(handler, "batch", "a workflow runs once for its key, so it cannot take batches");
    return undefined;
  }
  if (policy === undefined && own?.name !== undefined && handler.isUncombined !== true) {
    onProblem(handler, "group", "it needs stet.debounce, stet.batch or stet.singleton");
  }
  return policy && { policy, name: own?.name ?? general?.name };
}

function readField<T>(
  declaration: FlowDeclaration,
  field: FlowMetadataName,
  parse: (text: string) => ParseResult<T>,
  onProblem: OnFlowProblem,
): T | undefined {
  const text = declaration.texts[field];
  if (text === undefined) return undefined;
  const parsed = parse(text.trim());
  if (parsed.ok) return parsed.value;
  onProblem(declaration, field, parsed.problem);
  return undefined;
}

/** Parses `stet.concurrency` and `stet.rate`. Returns undefined if neither has a valid value. */
export function readConcurrencyAndRates(
  declaration: FlowDeclaration,
  onProblem: OnFlowProblem = () => {},
) {
  const concurrency = readField(declaration, "concurrency", parseConcurrency, onProblem);
  const rates = readField(declaration, "rate", parseRates, onProblem);
  return concurrency === undefined && rates === undefined ? undefined : { concurrency, rates };
}

/** Converts the name of a service or a handler to a component of a limit's path. */
export function nameToLimitComponent(name: string): string {
  if (findScopeNameProblem(name) === undefined) return name;
  const start = name.replace(/[^\w.-]/g, "_").slice(0, NAME_START_LENGTH);
  return `${start}-${shortHexHashOf(name).slice(0, 8)}`;
}

function wrong(problem: string): ParseResult<never> {
  return { ok: false, problem };
}

function parseLimitTemplate(text: string): ParseResult<readonly CallTemplate[]> {
  const whole = compileTemplate(text);
  if (!whole.ok) return whole;
  const components: CallTemplate[] = [];
  for (const written of text.split(/\/(?![^{]*\})/)) {
    const component = compileTemplate(written);
    if (!component.ok) return component;
    const shortest = component.value.map((part) => (typeof part === "string" ? part : "_"));
    const problem = findScopeNameProblem(shortest.join(""));
    if (problem !== undefined) return wrong(`"${written}" cannot be part of a limit: ${problem}`);
    components.push(component.value);
  }
  if (components.length <= LIMIT_COMPONENTS_MAX) return { ok: true, value: components };
  return wrong(`a limit has at most ${LIMIT_COMPONENTS_MAX} parts, like openai/{$.tenant}/{key}`);
}

function parseUnitsTemplate(text: string): ParseResult<CostAmountsTemplate> {
  const whole = compileTemplate(text);
  if (!whole.ok) return whole;
  const units = new Map<string, number | TemplateField>();
  for (const written of text.split(/,(?![^{]*\})/)) {
    const [, unit = "", amount = ""] = /^([^=]*)=(.*)$/s.exec(written) ?? [];
    const name = unit.trim();
    const count = readAmount(amount.trim());
    if (count === undefined) {
      return wrong(`"${written.trim()}" is no amount: write tokens=100 or tokens={$.maxTokens}`);
    }
    const problem = units.has(name) ? "it is named twice" : findCostUnitProblem(name);
    if (problem !== undefined) return wrong(`"${name}" cannot be the unit: ${problem}`);
    units.set(name, count);
  }
  if (units.size > COST_UNITS_MAX) return wrong(`at most ${COST_UNITS_MAX} units can be named`);
  return { ok: true, value: [...units] };
}

function readAmount(text: string): number | TemplateField | undefined {
  const template = compileTemplate(text);
  if (!template.ok || template.value.length !== 1) return undefined;
  const [part] = template.value;
  if (typeof part === "string") return parseWholeNumber(part);
  // In a cost, `{scope}` means the member `scope` of the JSON input. The call's own scope is a
  // name, and so could not be a cost.
  return part?.kind === "scope" ? { ...part, kind: "path", path: ["scope"] } : part;
}

function parseUsedTemplate(text: string): ParseResult<CostAmountsTemplate> {
  const units = parseUnitsTemplate(text);
  const isOfResult = ([, count]: CostAmountsTemplate[number]) =>
    typeof count === "number" || count.kind === "path";
  if (!units.ok || units.value.every(isOfResult)) return units;
  return wrong("it is read from the result, so write a path like tokens={$.usage.total}");
}

/** Returns a message if the name of a unit is invalid. The message does not quote the name. */
export function findCostUnitProblem(unit: string): string | undefined {
  if (unit === CALLS_UNIT) return `every start costs one of the unit ${CALLS_UNIT} already`;
  // Accept only a unit name that a rule's amount, such as `1tokens`, can express. No rule could
  // limit any other unit.
  const amount = parseAmount(`1${unit}`);
  if (typeof amount !== "string" && amount.unit === unit) return undefined;
  return 'a unit is a word like tokens, of up to 32 lowercase letters, digits, "_" and "-"';
}

/** Returns the problem with a unit of a rule's permits. They may list `calls`, which all count. */
export function findPermitUnitProblem(unit: string): string | undefined {
  return unit === CALLS_UNIT ? undefined : findCostUnitProblem(unit);
}

/** Parses a non-negative safe integer. Returns undefined for any other text. */
export function parseWholeNumber(text: string | undefined): number | undefined {
  const number = text !== undefined && /^\d{1,16}$/.test(text) ? Number(text) : undefined;
  return Number.isSafeInteger(number) ? number : undefined;
}

export function parsePriority(text: string): ParseResult<number> {
  const { min, max } = PRIORITIES;
  const value = parseWholeNumber(text) ?? 0;
  if (value >= min && value <= max) return { ok: true, value };
  return wrong(`it must be a whole number from ${min} (urgent) to ${max}`);
}

export function parseConcurrency(text: string): ParseResult<number> {
  const value = parseWholeNumber(text) ?? 0;
  if (value >= 1 && value <= CONCURRENCY_MAX) return { ok: true, value };
  return wrong(`it must be a whole number from 1 to ${CONCURRENCY_MAX}`);
}

/** Parses one rate, or several separated by commas. */
function parseRates(text: string): ParseResult<readonly string[]> {
  const rates = text.split(",").map((each) => each.trim());
  try {
    checkFlowSettings({ rates }, { pattern: "" });
    return { ok: true, value: rates };
  } catch (error) {
    if (error instanceof FlowSettingError) return wrong(error.message);
    throw error;
  }
}

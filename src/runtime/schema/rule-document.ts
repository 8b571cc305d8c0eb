import { isDeepStrictEqual } from "node:util";
import { assert } from "#base/assert";
import { decodeJson } from "#base/json-bytes";
import { ServerError } from "#core/errors/index";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import {
  changeFlowSettings,
  checkFlowSettings,
  FLOW_FIELDS,
  type FlowChanges,
  FlowSettingError,
  type FlowSettings,
  type PartialRuleLimits,
} from "#core/model/index";

export const RULE_DOCUMENT_NAME = "schema/rules";
export const RULE_DOCUMENT_BYTES_MAX = 8 * 1024 * 1024;
/** The maximum number of rules. A write that would exceed it is refused. */
export const RULES_MAX = 10_000;
/** The maximum number of queues that can be paused at the same time. */
export const PAUSED_QUEUES_MAX = 1_000;
/**
 * The maximum number of budgets with a time zone. Each of them sends its zone's offsets to every
 * partition.
 */
export const ZONED_BUDGETS_MAX = 2_000;
const COMPONENTS_MAX = 3;
const FORMAT_VERSION = 1;

/** A flow-control rule: how many invocations of a scope or limit key may run, and when. */
export interface FlowRule extends Partial<PartialRuleLimits> {
  /** The pattern `scope`, `scope/l1` or `scope/l1/l2`, in which each part is a literal or `*`. */
  readonly pattern: string;
  /**
   * The pattern as its author wrote it, if `pattern` contains a hash. It is stored only if the
   * cluster's format allows `written-patterns`.
   */
  readonly written?: string | undefined;
  /**
   * The rule's limits other than concurrency, such as rates and budgets. They are set only if the
   * cluster's storage format allows `flow-control`, and are never empty.
   */
  readonly flow?: FlowSettings | undefined;
  /** The name of the rule set whose file declares this rule. */
  readonly set?: string | undefined;
  readonly description?: string | undefined;
  /**
   * The units that permits use under this rule, if its author says that permits use it. Only the
   * warnings about unmatched limits read it. Earlier versions ignore it and keep it, so it needs no
   * format.
   */
  readonly permitUnits?: readonly string[] | undefined;
  /** A disabled rule stays stored, but is not applied. */
  readonly disabled: boolean;
  readonly version: number;
  readonly lastModifiedMs: number;
}

/** The stored document with all flow control rules and paused queues. It is immutable. */
export interface RuleDocument {
  /**
   * Increases with every write that changes a rule. Pausing or resuming a queue leaves it
   * unchanged.
   */
  readonly version: number;
  readonly rules: readonly FlowRule[];
  /** Ids of queues that an operator has paused. */
  readonly pausedQueues: readonly string[];
}

/** The fields of a rule that its author sets. */
type RuleContent = Required<Omit<FlowRule, "version" | "lastModifiedMs">>;

export interface RuleWrite extends Omit<RuleContent, "flow" | "set" | "written" | "permitUnits"> {
  /** If omitted, the rule keeps its current list. Null removes the list. */
  readonly permitUnits?: readonly string[] | null | undefined;
  /**
   * The pattern as its author wrote it, before hashing. If omitted, the rule keeps its current
   * value.
   */
  readonly written?: string | undefined;
  /**
   * The name of the rule set that the rule belongs to. If omitted, the rule stays in its current
   * set.
   */
  readonly set?: string | undefined;
  /**
   * Changes to the flow settings. Omitted settings stay, so a client that supports only concurrency
   * does not erase them.
   */
  readonly flow?: FlowChanges | undefined;
  readonly precondition: RulePrecondition;
}

/** A condition that the current rule must meet for a write to succeed. */
export type RulePrecondition =
  | { readonly kind: "none" }
  | { readonly kind: "does-not-exist" }
  | { readonly kind: "matches"; readonly version: number };

export interface RuleDeletion {
  readonly pattern: string;
  readonly expectedVersion: number | undefined;
}

export const EMPTY_RULE_DOCUMENT: RuleDocument = { version: 0, rules: [], pausedQueues: [] };

/** Returns a rule's pattern as its author wrote it, for display. */
export function writtenPatternOf({
  pattern,
  written,
}: Pick<FlowRule, "pattern" | "written">): string {
  return written ?? pattern;
}

/** The fields of a rule that decide what it limits. */
export type RuleLimitFields = Pick<FlowRule, "concurrency" | "flow" | "disabled">;

/** Returns the names of the limits in which two rules differ, as a rules file spells them. */
export function findDifferentLimits(one: RuleLimitFields, other: RuleLimitFields): string[] {
  const [left, right] = [
    { ...one, ...one.flow },
    { ...other, ...other.flow },
  ];
  return (["concurrency", ...FLOW_FIELDS, "disabled"] as const).filter(
    (field) => !isDeepStrictEqual(left[field], right[field]),
  );
}

/** Returns the problem with a pattern, or undefined if the pattern is valid. */
export function findPatternProblem(pattern: string): string | undefined {
  if (pattern === "") return "pattern cannot be empty";
  const components = pattern.split("/");
  if (components.length > COMPONENTS_MAX) return `too many path components (max ${COMPONENTS_MAX})`;
  for (const component of components) {
    const problem = component === "*" ? undefined : findScopeNameProblem(component);
    if (problem !== undefined) return `invalid component: ${problem}`;
  }
  return undefined;
}

/**
 * Adds or replaces rules atomically, and returns them in the order of the writes.
 *
 * @throws ServerError `INVALID_ARGUMENT`, `RULE_PRECONDITION_FAILED`, `RULE_BOOK_FULL`
 */
export function putRules(
  document: RuleDocument,
  writes: readonly RuleWrite[],
  nowMs: number,
): { readonly document: RuleDocument; readonly rules: readonly FlowRule[] } {
  const rules = new Map(document.rules.map((rule) => [rule.pattern, rule]));
  let isChanged = false;
  for (const write of writes) {
    const present = rules.get(write.pattern);
    assertPrecondition(writtenPatternOf(write), write.precondition, present);
    const rule = ruleAfter(write, present, { documentVersion: document.version + 1, nowMs });
    if (rule === present) continue;
    rules.set(write.pattern, rule);
    isChanged = true;
  }
  if (rules.size > RULES_MAX) {
    throw new ServerError("RULE_BOOK_FULL", `rule book is full (${RULES_MAX} rules)`);
  }
  if (countZonedBudgets(rules.values()) > ZONED_BUDGETS_MAX) {
    const text = `rule book is full (${ZONED_BUDGETS_MAX} budgets with a time zone)`;
    throw new ServerError("RULE_BOOK_FULL", text);
  }
  return {
    document: isChanged
      ? { ...document, version: document.version + 1, rules: [...rules.values()] }
      : document,
    rules: writes.map(({ pattern }) => {
      const rule = rules.get(pattern);
      assert(rule !== undefined, "a rule that was written is in the book");
      return rule;
    }),
  };
}

function ruleAfter(
  write: RuleWrite,
  present: FlowRule | undefined,
  { documentVersion, nowMs }: { readonly documentVersion: number; readonly nowMs: number },
): FlowRule {
  const { precondition: _, ...given } = write;
  const content: RuleContent = {
    ...given,
    written: write.written ?? present?.written,
    flow: flowAfter(write, present),
    set: write.set ?? present?.set,
    permitUnits:
      write.permitUnits === null ? undefined : (write.permitUnits ?? present?.permitUnits),
  };
  if (present === undefined) return { ...content, version: documentVersion, lastModifiedMs: nowMs };
  const names = Object.keys(content) as (keyof RuleContent)[];
  const changed = names.filter((name) => !isDeepStrictEqual(content[name], present[name]));
  if (changed.length === 0) return present;
  const rule = { ...present, ...content };
  // Keep the rule's version if only fields changed that do not affect enforcement, so that other
  // writers' version preconditions still hold.
  if (changed.every((name) => ["description", "set", "written", "permitUnits"].includes(name)))
    return rule;
  return { ...rule, version: present.version + 1, lastModifiedMs: nowMs };
}

/**
 * Applies a write's flow changes. Validates all settings, since an unchanged field may depend on a
 * changed one.
 */
function flowAfter(write: RuleWrite, present: FlowRule | undefined): FlowSettings | undefined {
  const settings = changeFlowSettings(present?.flow, write.flow ?? {});
  if (settings === undefined) return undefined;
  try {
    return checkFlowSettings(settings, write);
  } catch (error) {
    if (!(error instanceof FlowSettingError)) throw error;
    const field = `The field 'limits.${error.field}' of the rule '${writtenPatternOf(write)}'`;
    throw new ServerError("INVALID_ARGUMENT", `${field} is invalid. Reason: ${error.message}`);
  }
}

/**
 * Removes rules atomically, and returns the patterns that existed.
 *
 * @throws ServerError `RULE_PRECONDITION_FAILED`
 */
export function deleteRules(
  document: RuleDocument,
  deletions: readonly RuleDeletion[],
): { readonly document: RuleDocument; readonly patterns: readonly string[] } {
  const rules = new Map(document.rules.map((rule) => [rule.pattern, rule]));
  const patterns: string[] = [];
  for (const { pattern, expectedVersion } of deletions) {
    const present = rules.get(pattern);
    if (expectedVersion !== undefined) {
      assertPrecondition(pattern, { kind: "matches", version: expectedVersion }, present);
    }
    if (rules.delete(pattern)) patterns.push(pattern);
  }
  if (patterns.length === 0) return { document, patterns };
  return {
    document: { ...document, version: document.version + 1, rules: [...rules.values()] },
    patterns,
  };
}

/**
 * Pauses or resumes a queue.
 *
 * @throws ServerError `RULE_BOOK_FULL`
 */
export function withQueuePaused(
  document: RuleDocument,
  queueId: string,
  isPaused: boolean,
): RuleDocument {
  const { pausedQueues } = document;
  if (pausedQueues.includes(queueId) === isPaused) return document;
  if (!isPaused) return { ...document, pausedQueues: pausedQueues.filter((id) => id !== queueId) };
  if (pausedQueues.length >= PAUSED_QUEUES_MAX) {
    throw new ServerError("RULE_BOOK_FULL", `${PAUSED_QUEUES_MAX} queues are paused; resume one`);
  }
  return { ...document, pausedQueues: [...pausedQueues, queueId] };
}

function assertPrecondition(
  pattern: string,
  precondition: RulePrecondition,
  present: FlowRule | undefined,
): void {
  if (precondition.kind === "none") return;
  const isMet =
    precondition.kind === "does-not-exist"
      ? present === undefined
      : present?.version === precondition.version;
  if (isMet) return;
  const wanted =
    precondition.kind === "does-not-exist" ? "DoesNotExist" : `Matches(v${precondition.version})`;
  const actual = present === undefined ? "None" : `Some(v${present.version})`;
  throw new ServerError(
    "RULE_PRECONDITION_FAILED",
    `rule precondition ${wanted} for pattern ${pattern} failed (actual version: ${actual})`,
  );
}

export function encodeRuleDocument(document: RuleDocument): Uint8Array {
  const { pausedQueues, ...rest } = document;
  // Omit an empty list, which matches what versions without paused queues wrote.
  const paused = pausedQueues.length === 0 ? {} : { pausedQueues };
  return new TextEncoder().encode(
    JSON.stringify({ formatVersion: FORMAT_VERSION, ...rest, ...paused }),
  );
}

/** Decodes what `encodeRuleDocument` wrote, and preserves fields that a newer version added. */
export function decodeRuleDocument(contents: Uint8Array): RuleDocument {
  // Only this module writes the document, so its shape is not validated again.
  const stored = decodeJson(contents) as Omit<RuleDocument, "pausedQueues"> &
    Partial<RuleDocument> & { formatVersion: number };
  const { formatVersion, pausedQueues = [], ...document } = stored;
  assert(formatVersion === FORMAT_VERSION, "the rule book has a known format version");
  return { ...document, pausedQueues };
}

export function countZonedBudgets(rules: Iterable<FlowRule>): number {
  let count = 0;
  for (const { flow } of rules)
    if (flow?.time_zone !== undefined) count += flow.budgets?.length ?? 0;
  return count;
}

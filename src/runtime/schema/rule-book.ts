import { isDeepStrictEqual } from "node:util";
import { assert } from "#base/assert";
import { decodeJson } from "#base/json-bytes";
import { ServerError } from "#core/errors/index";
import {
  changeFlowSettings,
  checkFlowSettings,
  type FlowChanges,
  FlowSettingError,
  type FlowSettings,
  type SetLimits,
} from "#core/model/index";
import { findValueProblem } from "#core/model/scope-name";

export const RULE_BOOK_DOCUMENT_NAME = "schema/rules";
export const RULE_BOOK_BYTES_MAX = 8 * 1024 * 1024;
/** Rules that the book can hold; one more is refused. */
export const RULES_MAX = 10_000;
/** Queues that can be paused at a time. */
export const PAUSED_QUEUES_MAX = 1_000;
/** Budgets that have a time zone: each carries the offsets of its zone to every partition. */
export const ZONED_BUDGETS_MAX = 2_000;
const COMPONENTS_MAX = 3;
const FORMAT_VERSION = 1;

/** A flow-control rule: how many invocations of a scope or limit key may run, and when. */
export interface Rule extends Partial<SetLimits> {
  /** `scope`, `scope/l1` or `scope/l1/l2`; each part a literal or `*`. */
  readonly pattern: string;
  /** The pattern as its author wrote it, if that needed a hash. Only with `written-patterns`. */
  readonly written?: string | undefined;
  /** Only in a cluster whose format allows `flow-control`; never empty. */
  readonly flow?: FlowSettings | undefined;
  /** The set whose file declares it. */
  readonly set?: string | undefined;
  readonly description?: string | undefined;
  /** Kept, but not applied. */
  readonly disabled: boolean;
  readonly version: number;
  readonly lastModifiedMs: number;
}

/** All rules; never changed in place. */
export interface RuleBook {
  /** Grows by one with every change of a rule. */
  readonly version: number;
  readonly rules: readonly Rule[];
  /** Ids of queues that an operator has paused. */
  readonly pausedQueues: readonly string[];
}

/** What the author of a rule says. */
type RuleContent = Required<Omit<Rule, "version" | "lastModifiedMs">>;

export interface RuleWrite extends Omit<RuleContent, "flow" | "set" | "written"> {
  /** Without it, the rule keeps the text that it has. */
  readonly written?: string | undefined;
  /** Without it, the rule stays in its set. */
  readonly set?: string | undefined;
  /** Clients that know only of concurrency leave the rest as it is. */
  readonly flow?: FlowChanges | undefined;
  readonly precondition: RulePrecondition;
}

/** What must be true of the present rule for a write to happen. */
export type RulePrecondition =
  | { readonly kind: "none" }
  | { readonly kind: "does-not-exist" }
  | { readonly kind: "matches"; readonly version: number };

export interface RuleDeletion {
  readonly pattern: string;
  readonly expectedVersion: number | undefined;
}

export const EMPTY_RULE_BOOK: RuleBook = { version: 0, rules: [], pausedQueues: [] };

/** The pattern as people know it. */
export function nameOfRule({ pattern, written }: Pick<Rule, "pattern" | "written">): string {
  return written ?? pattern;
}

/** Finds what is wrong with a pattern; undefined if nothing is. */
export function findPatternProblem(pattern: string): string | undefined {
  if (pattern === "") return "pattern cannot be empty";
  const components = pattern.split("/");
  if (components.length > COMPONENTS_MAX) return `too many path components (max ${COMPONENTS_MAX})`;
  for (const component of components) {
    const problem = component === "*" ? undefined : findValueProblem(component);
    if (problem !== undefined) return `invalid component: ${problem}`;
  }
  return undefined;
}

/**
 * Adds or replaces rules, all or none, and returns them in the order of the writes.
 *
 * @throws ServerError `INVALID_ARGUMENT`, `RULE_PRECONDITION_FAILED`, `RULE_BOOK_FULL`
 */
export function putRules(
  book: RuleBook,
  writes: readonly RuleWrite[],
  nowMs: number,
): { readonly book: RuleBook; readonly rules: readonly Rule[] } {
  const rules = new Map(book.rules.map((rule) => [rule.pattern, rule]));
  let isChanged = false;
  for (const write of writes) {
    const present = rules.get(write.pattern);
    assertPrecondition(nameOfRule(write), write.precondition, present);
    const rule = ruleAfter(write, present, { bookVersion: book.version + 1, nowMs });
    if (rule === present) continue;
    rules.set(write.pattern, rule);
    isChanged = true;
  }
  if (rules.size > RULES_MAX) {
    throw new ServerError("RULE_BOOK_FULL", `rule book is full (${RULES_MAX} rules)`);
  }
  let zonedBudgets = 0;
  for (const { flow } of rules.values()) {
    if (flow?.time_zone !== undefined) zonedBudgets += flow.budgets?.length ?? 0;
  }
  if (zonedBudgets > ZONED_BUDGETS_MAX) {
    const text = `rule book is full (${ZONED_BUDGETS_MAX} budgets with a time zone)`;
    throw new ServerError("RULE_BOOK_FULL", text);
  }
  return {
    book: isChanged ? { ...book, version: book.version + 1, rules: [...rules.values()] } : book,
    rules: writes.map(({ pattern }) => {
      const rule = rules.get(pattern);
      assert(rule !== undefined, "a rule that was written is in the book");
      return rule;
    }),
  };
}

function ruleAfter(
  write: RuleWrite,
  present: Rule | undefined,
  { bookVersion, nowMs }: { readonly bookVersion: number; readonly nowMs: number },
): Rule {
  const { precondition: _, ...given } = write;
  const content: RuleContent = {
    ...given,
    written: write.written ?? present?.written,
    flow: flowAfter(write, present),
    set: write.set ?? present?.set,
  };
  if (present === undefined) return { ...content, version: bookVersion, lastModifiedMs: nowMs };
  const names = Object.keys(content) as (keyof RuleContent)[];
  const changed = names.filter((name) => !isDeepStrictEqual(content[name], present[name]));
  if (changed.length === 0) return present;
  const rule = { ...present, ...content };
  // These are not enforced, so the version that callers compare stays.
  if (changed.every((name) => ["description", "set", "written"].includes(name))) return rule;
  return { ...rule, version: present.version + 1, lastModifiedMs: nowMs };
}

/** Checks the whole rule, since a field that stays may depend on one that changes. */
function flowAfter(write: RuleWrite, present: Rule | undefined): FlowSettings | undefined {
  const settings = changeFlowSettings(present?.flow, write.flow ?? {});
  if (settings === undefined) return undefined;
  try {
    return checkFlowSettings(settings, write);
  } catch (error) {
    if (!(error instanceof FlowSettingError)) throw error;
    const field = `The field 'limits.${error.field}' of the rule '${nameOfRule(write)}'`;
    throw new ServerError("INVALID_ARGUMENT", `${field} is invalid. Reason: ${error.message}`);
  }
}

/**
 * Removes rules, all or none, and returns the patterns that were there.
 *
 * @throws ServerError `RULE_PRECONDITION_FAILED`
 */
export function deleteRules(
  book: RuleBook,
  deletions: readonly RuleDeletion[],
): { readonly book: RuleBook; readonly patterns: readonly string[] } {
  const rules = new Map(book.rules.map((rule) => [rule.pattern, rule]));
  const patterns: string[] = [];
  for (const { pattern, expectedVersion } of deletions) {
    const present = rules.get(pattern);
    if (expectedVersion !== undefined) {
      assertPrecondition(pattern, { kind: "matches", version: expectedVersion }, present);
    }
    if (rules.delete(pattern)) patterns.push(pattern);
  }
  if (patterns.length === 0) return { book, patterns };
  return { book: { ...book, version: book.version + 1, rules: [...rules.values()] }, patterns };
}

/**
 * Pauses a queue, or lets it go on.
 *
 * @throws ServerError `RULE_BOOK_FULL`
 */
export function withQueue(book: RuleBook, queueId: string, isPaused: boolean): RuleBook {
  const { pausedQueues } = book;
  if (pausedQueues.includes(queueId) === isPaused) return book;
  if (!isPaused) return { ...book, pausedQueues: pausedQueues.filter((id) => id !== queueId) };
  if (pausedQueues.length >= PAUSED_QUEUES_MAX) {
    throw new ServerError("RULE_BOOK_FULL", `${PAUSED_QUEUES_MAX} queues are paused; resume one`);
  }
  return { ...book, pausedQueues: [...pausedQueues, queueId] };
}

function assertPrecondition(
  pattern: string,
  precondition: RulePrecondition,
  present: Rule | undefined,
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

export function encodeRuleBook(book: RuleBook): Uint8Array {
  const { pausedQueues, ...rest } = book;
  // Builds that know of no pause have written none.
  const paused = pausedQueues.length === 0 ? {} : { pausedQueues };
  return new TextEncoder().encode(
    JSON.stringify({ formatVersion: FORMAT_VERSION, ...rest, ...paused }),
  );
}

/** Decodes what `encodeRuleBook` wrote, and keeps what only a newer build knows. */
export function decodeRuleBook(contents: Uint8Array): RuleBook {
  // Only this module writes the document, so that its shape is an invariant and not checked again.
  const stored = decodeJson(contents) as Omit<RuleBook, "pausedQueues"> &
    Partial<RuleBook> & { formatVersion: number };
  const { formatVersion, pausedQueues = [], ...book } = stored;
  assert(formatVersion === FORMAT_VERSION, "the rule book has a known format version");
  return { ...book, pausedQueues };
}

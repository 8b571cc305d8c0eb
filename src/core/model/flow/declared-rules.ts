/** Parses `stet.rules`, the service metadata in which code declares flow-control rules. */
import { shortenText } from "../encoding/shorten-text.ts";
import type { ParseResult } from "./call-template.ts";
import {
  changeFlowSettings,
  checkFlowSettings,
  FLOW_FIELDS,
  type FlowField,
  FlowSettingError,
  type FlowSettings,
} from "./flow-settings.ts";
import { CONCURRENCY_MAX } from "./rule-limits.ts";
import { findRulePatternProblem, toStoredRulePattern } from "./rule-pattern.ts";

export const RULES_METADATA = "stet.rules";
/** The most rules that one service may declare. */
export const DECLARED_RULES_MAX = 100;
export const DECLARED_RULES_BYTES_MAX = 32 * 1024;
const QUOTED_LENGTH_MAX = 80;

/** A rule that code declares. It limits nothing until it is applied to the cluster's rules. */
export interface DeclaredRule {
  /** The pattern as it is stored and matched, in which a part may be replaced by its hash. */
  readonly pattern: string;
  /** The pattern as its author wrote it, if that differs from `pattern`. */
  readonly written: string | undefined;
  readonly concurrency: number | undefined;
  /** The other limits, in their canonical spelling. */
  readonly flow: FlowSettings | undefined;
  readonly description: string | undefined;
  readonly disabled: boolean;
  /** True for a rule `NAME/*` whose second part is always the caller's scope. */
  readonly scoped: boolean;
  /**
   * The units that the service uses under the pattern's first name, besides those of its declared
   * rates and budgets. Undefined if the service does not say, and so may use any.
   */
  readonly units: readonly string[] | undefined;
}

type FieldType = readonly [expected: string, fits: (value: unknown) => boolean];
type OwnField = Exclude<keyof DeclaredRule, "written" | "flow">;
type Entry = FlowSettings & { readonly [Field in OwnField]?: DeclaredRule[Field] };

const isText = (value: unknown) => typeof value === "string";
const TEXT: FieldType = ["a text in quotes", isText];
const NUMBER: FieldType = ["a number", (value) => typeof value === "number"];
const FLAG: FieldType = ["true or false", (value) => typeof value === "boolean"];
const texts = (example: string): FieldType => [
  `a list of texts, such as ["${example}"]`,
  (value) => Array.isArray(value) && value.every(isText),
];
const oneOf = (...words: readonly unknown[]): FieldType => [
  `"${words.join('" or "')}"`,
  (value) => words.includes(value),
];

/** The JSON type of each field. `checkFlowSettings` checks the values, as for a rules file. */
const FIELD_TYPES = new Map<string, FieldType>(
  Object.entries({
    pattern: TEXT,
    concurrency: [
      `a whole number from 1 to ${CONCURRENCY_MAX}`,
      (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= CONCURRENCY_MAX,
    ],
    rates: texts("500/1m"),
    burst: texts("50"),
    budgets: texts("20000tokens/1mo"),
    time_zone: TEXT,
    weight: NUMBER,
    max_waiting: NUMBER,
    drop: oneOf("newest", "oldest"),
    max_wait: TEXT,
    when_spent: oneOf("wait", "refuse"),
    hold: oneOf("running", "until-end"),
    back_off_on: texts("429"),
    description: TEXT,
    disabled: FLAG,
    scoped: FLAG,
    units: texts("tokens"),
  } satisfies Record<FlowField | OwnField, FieldType>),
);

/** Parses a JSON list of rules. A problem names the rule and the field, and says what to write. */
export function parseDeclaredRules(text: string): ParseResult<readonly DeclaredRule[]> {
  if (new TextEncoder().encode(text).length > DECLARED_RULES_BYTES_MAX) {
    return refuse(`it has more than ${DECLARED_RULES_BYTES_MAX} bytes. Move rules to a rules file`);
  }
  const entries = parseJson(text);
  if (!Array.isArray(entries)) {
    return refuse('write a JSON list of rules, such as [{"pattern":"model","concurrency":50}]');
  }
  if (entries.length > DECLARED_RULES_MAX) {
    return refuse(`it has more than ${DECLARED_RULES_MAX} rules. Move some to a rules file`);
  }
  const rules = new Map<string, DeclaredRule>();
  for (const [index, entry] of entries.entries()) {
    const rule = readRule(entry);
    const name = isText(entry?.pattern) ? `the rule ${quote(entry.pattern)}` : `rule ${index + 1}`;
    if (typeof rule === "string") return refuse(`in ${name}, ${rule}`);
    if (rules.has(rule.pattern)) return refuse(`${name} is declared twice. Remove one of them`);
    rules.set(rule.pattern, rule);
  }
  return { ok: true, value: [...rules.values()] };
}

/** Returns the rule, or its problem. A field that is null counts as omitted, as in a rules file. */
function readRule(json: unknown): DeclaredRule | string {
  if (typeof json !== "object" || json === null || Array.isArray(json)) {
    return 'write an object, such as {"pattern":"model","concurrency":50}';
  }
  for (const [field, value] of Object.entries(json)) {
    const [expected, fits] = FIELD_TYPES.get(field) ?? [];
    if (fits === undefined) {
      return `${quote(field)} is unknown. The fields are ${[...FIELD_TYPES.keys()].join(", ")}`;
    }
    if (value !== null && !fits(value)) return `${field} must be ${expected}`;
  }
  const entry: Entry = Object.fromEntries(Object.entries(json).filter(([, each]) => each !== null));
  const { pattern: written, concurrency, description, disabled = false, scoped = false } = entry;
  if (written === undefined) return 'the pattern is missing. Add one, such as "pattern":"model/*"';
  const problem = findRulePatternProblem(written);
  if (problem !== undefined) return `the pattern is invalid: ${problem}`;
  if (scoped && !/^[^*/]+\/\*$/.test(written)) return "scoped needs a pattern such as model/*";
  const pattern = toStoredRulePattern(written);
  const given = Object.fromEntries(FLOW_FIELDS.map((field) => [field, entry[field]]));
  try {
    const settings = changeFlowSettings(undefined, given);
    const flow = settings && checkFlowSettings(settings, { pattern: written, concurrency });
    const names = { pattern, written: pattern === written ? undefined : written };
    return { ...names, concurrency, flow, description, disabled, scoped, units: entry.units };
  } catch (error) {
    if (!(error instanceof FlowSettingError)) throw error;
    return `${error.field} is invalid: ${error.message}`;
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function quote(text: string): string {
  return JSON.stringify(shortenText(text, QUOTED_LENGTH_MAX));
}

function refuse(problem: string): ParseResult<never> {
  return { ok: false, problem };
}

/** Reads `stet.debounce`, `stet.batch` and `stet.singleton`. */

import { parseDurationMs } from "#base/duration";
import { DurationError } from "#base/duration-error";
import type { CallTemplate, ParseResult } from "./call-template.ts";
import { GROUP_CALLS_MAX, type GroupPolicy, NO_GROUP_OPTIONS, SINGLETON_MODES } from "./group.ts";

/** A handler's settings for combining its calls into groups. */
export interface HandlerGroupSettings {
  readonly policy: GroupPolicy;
  /**
   * The template from `stet.group`, which decides which calls are combined. If undefined, all calls
   * of the handler form one group, or one group per object key.
   */
  readonly name: CallTemplate | undefined;
}

/** The parser of each metadata field that combines calls. */
export const GROUP_POLICY_PARSERS = {
  debounce: parseDebounce,
  batch: parseBatch,
  singleton: parseSingleton,
} as const;

const USUAL_ITEMS_MAX = 100;
const WAIT_MS_MAX = 31 * 24 * 60 * 60 * 1_000;

function wrong(problem: string): ParseResult<never> {
  return { ok: false, problem };
}

function parseSingleton(text: string): ParseResult<GroupPolicy> {
  const mode = SINGLETON_MODES.find((each) => each === text);
  return mode
    ? { ok: true, value: { ...NO_GROUP_OPTIONS, mode } }
    : wrong("write join, refuse, replace or next");
}

function parseDebounce(text: string): ParseResult<GroupPolicy> {
  const example = "quiet=5s, max-wait=1m";
  const options = parseOptions(text, ["quiet", "max-wait"], example);
  if (!options.ok) return options;
  const { quiet: quietMs, "max-wait": maxWaitMs } = options.value;
  if (quietMs === undefined) return wrong(`it needs quiet, as in "${example}"`);
  return { ok: true, value: { mode: "debounce", quietMs, maxWaitMs, itemsMax: undefined } };
}

function parseBatch(text: string): ParseResult<GroupPolicy> {
  const example = "max=100, max-wait=2s";
  const options = parseOptions(text, ["max", "max-wait", "quiet"], example);
  if (!options.ok) return options;
  const { max: itemsMax = USUAL_ITEMS_MAX, quiet: quietMs, "max-wait": maxWaitMs } = options.value;
  if (quietMs === undefined && maxWaitMs === undefined) {
    return wrong(`a batch that is not full would never run: add max-wait, as in "${example}"`);
  }
  return { ok: true, value: { mode: "batch", quietMs, maxWaitMs, itemsMax } };
}

type Option = "max" | "max-wait" | "quiet";
type Options = { [Name in Option]?: number };

function parseOptions(
  text: string,
  names: readonly Option[],
  example: string,
): ParseResult<Options> {
  const options: Options = {};
  for (const written of text.split(",")) {
    const [, left, right = ""] = /^\s*([a-z-]+)\s*=(.*)$/s.exec(written) ?? [];
    const name = names.find((each) => each === left);
    if (name === undefined) return wrong(`its options are ${names.join(", ")}, as in "${example}"`);
    if (name in options) return wrong(`it has ${name} twice`);
    const value = name === "max" ? readCount(right.trim()) : readWait(right.trim());
    if (typeof value === "string") return wrong(`${name} must be ${value}`);
    options[name] = value;
  }
  return { ok: true, value: options };
}

function readCount(text: string): number | string {
  const count = /^\d+$/.test(text) ? Number(text) : 0;
  return count >= 1 && count <= GROUP_CALLS_MAX
    ? count
    : `a whole number from 1 to ${GROUP_CALLS_MAX}`;
}

function readWait(text: string): number | string {
  try {
    const ms = parseDurationMs(text);
    if (ms >= 1 && ms <= WAIT_MS_MAX) return Math.ceil(ms);
  } catch (error) {
    if (!(error instanceof DurationError)) throw error;
  }
  return "a duration from 1ms to 31d, such as 5s";
}

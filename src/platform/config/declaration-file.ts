/** Reads the files that declare schedules or rules. */
import { readFileSync, statSync } from "node:fs";
import { decodeText } from "#base/decode-text";
import { errorMessage } from "#base/error-message";
import { parseJsonKeepingText } from "#base/json-text";
import { tomlToJson } from "./toml-to-json.ts";

/** Describes the entries, schedules or rules, that a file declares. */
export interface DeclaredSetKind {
  /** The kind of entry. Its plural is the key under which the file lists the entries. */
  readonly noun: "schedule" | "rule";
  /** The field that identifies an entry. */
  readonly key: string;
  /** Path to the payloads in the file, which are passed on unparsed. */
  readonly keeps?: readonly string[];
}

export const RULES_KIND: DeclaredSetKind = { noun: "rule", key: "pattern" };
/** The name of the rules file beside a service. */
export const RULES_FILE = "rules.toml";
const RULES_FILE_BYTES_MAX = 8 * 1024 * 1024;
/** The replacement character, which the decoder puts in place of invalid bytes. */
const DAMAGED = "\uFFFD";

/**
 * Parses a file in TOML or JSON. The admin API checks its entries.
 *
 * @throws Error with a message for the file's author
 */
export function parseDeclarationFile(
  bytes: Uint8Array,
  file: string,
  { noun, keeps }: DeclaredSetKind,
): Readonly<Record<string, unknown>> {
  const { text, damage } = decode(bytes);
  const isJson = /^[{[]\s*(["{}\]]|$)/.test(text);
  try {
    const json = isJson ? text : tomlToJson(text);
    if (damage !== undefined && json.includes(DAMAGED)) throw damage;
    const whole = json.startsWith("[") ? `{"${noun}s":${json}}` : json;
    return parseJsonKeepingText(whole, keeps) as Readonly<Record<string, unknown>>;
  } catch (error) {
    throw new Error(`"${file}" is no ${isJson ? "JSON" : "TOML"}: ${errorMessage(error)}`);
  }
}

/**
 * Returns the entries of a rules file, or undefined if the file does not exist. It ignores the name
 * of the set, which only `stet rules apply` uses.
 *
 * @param name the file's name in messages
 * @throws Error with a message for the file's author
 */
export function readRulesFile(path: string, name = path): readonly unknown[] | undefined {
  let bytes: Uint8Array;
  try {
    const status = statSync(path, { throwIfNoEntry: false });
    if (status === undefined) return undefined;
    if (!status.isFile() || status.size > RULES_FILE_BYTES_MAX) {
      throw new Error(`expected a file of at most ${RULES_FILE_BYTES_MAX} bytes`);
    }
    bytes = readFileSync(path);
  } catch (error) {
    throw new Error(`Cannot read "${name}": ${errorMessage(error)}`);
  }
  const { set: _, rules = [], ...others } = parseDeclarationFile(bytes, name, RULES_KIND);
  const [other] = Object.keys(others);
  if (other === undefined && Array.isArray(rules)) return rules;
  const found = other === undefined ? "no list of rules" : `the unknown key "${other}"`;
  throw new Error(`"${name}" has ${found}: begin each rule with the line [[rules]]`);
}

/**
 * Rewords an error of the admin API for the file's author: names entries instead of numbering them,
 * and drops references to the request body.
 */
export function rewordForFile(
  message: string,
  { noun, key }: DeclaredSetKind,
  entries: unknown,
): string {
  const title = `${noun.charAt(0).toUpperCase()}${noun.slice(1)}`;
  return message
    .replace(/^(Invalid request body: )?(Failed to deserialize .*? target type: )?/, "")
    .replace(/^The field 'limits\./, "The field '")
    .replace(/^(?:schedule|rule)s\[(\d+)\](\.|: )?/, (prefix, index: string) => {
      const name = Array.isArray(entries) ? entries[Number(index)]?.[key] : undefined;
      return typeof name === "string" && name !== "" ? `${title} '${name}': ` : prefix;
    });
}

/** Rewords a refusal of a registration, and names the rules file if the refusal is about that. */
export function blameRulesFile(message: string, entries: readonly unknown[] | undefined): string {
  const words = rewordForFile(message, RULES_KIND, entries);
  const isOfFile = /^(rules\[|Rule '|The rule '|The field '\w+' of the rule ')/.test(words);
  return isOfFile ? `"${RULES_FILE}" is wrong: ${words}` : message;
}

/**
 * Decodes the file as text. An encoding error is returned instead of thrown, since invalid bytes
 * are harmless if they occur only in comments.
 */
function decode(bytes: Uint8Array): { readonly text: string; readonly damage?: unknown } {
  try {
    return { text: decodeText(bytes).trim() };
  } catch (damage) {
    return { text: new TextDecoder().decode(bytes).trim(), damage };
  }
}

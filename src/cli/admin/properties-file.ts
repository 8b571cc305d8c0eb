/** Reads and writes files with properties of Kafka clients. */
import { parse } from "smol-toml";
import { decodeText, TextEncodingError } from "#base/decode-text";
import { usageError } from "../operator/operator-error.ts";
import { readFileOrStdin } from "../read-input.ts";

export type Properties = Record<string, string>;

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", f: "\f" };
/**
 * Matches the characters after a backslash that are always read as Java escapes. `f` is not among
 * them, so that a path such as `C:\files` stays intact.
 */
const USUAL_ESCAPE = /[nrt\\=:#! "']/;
/** Matches the date comment that Java writes at the start of a properties file. */
const JAVA_DATE = /^#\w{3} \w{3} \d\d \d\d:\d\d:\d\d \S+ \d{4}$/m;

/** Receives warnings about text that may be parsed differently than its author intended. */
type Note = (text: string) => void;

/** Reads `key=value` lines, or TOML with a table `[properties]`. @throws OperatorError */
export async function readProperties(path: string, note: Note): Promise<Properties> {
  const source = path === "-" ? "the standard input" : path;
  try {
    const text = decodeText(await readFileOrStdin(path));
    const isToml = path.endsWith(".toml") || /^\s*\[properties[\].]/m.test(text);
    return isToml ? parseToml(text, source) : parseProperties(text, source, note);
  } catch (error) {
    if (!(error instanceof TextEncodingError)) throw error;
    // The error message quotes the text before the invalid bytes. Remove that quote, since it may
    // be a password.
    throw usageError(`${source}: ${error.message.replace(/ after ".*" would be/s, " would be")}`);
  }
}

/**
 * Parses lines of `key=value` or `key: value`. As in Java, a trailing backslash continues a line,
 * and Java's escapes apply. Other backslashes are kept, and quotes and spaces around a value are
 * dropped. If Java wrote the file, values are parsed exactly as Java would parse them.
 *
 * Errors never quote a line, since it may hold a password.
 * @throws OperatorError
 */
export function parseProperties(text: string, source: string, note?: Note): Properties {
  const isOfJava = JAVA_DATE.test(text);
  const trim = (line: string) => (isOfJava ? line.replace(/^[ \t\f]+/, "") : line.trim());
  const lines = text.split(/\r\n?|\n/).map(trim);
  const properties = new Map<string, string>();
  for (let index = 0; index < lines.length; index++) {
    const location = `Line ${index + 1} of ${source}`;
    let line = lines[index] ?? "";
    if (/^([#!]|$)/.test(line)) continue;
    while (/(?<!\\)(\\\\)*\\$/.test(line)) line = line.slice(0, -1) + (lines[++index] ?? "");
    const [, name, written] = /^([\w.-]+)\s*[=:]\s*(.*)$/s.exec(line) ?? [];
    if (name === undefined || written === undefined) {
      throw usageError(`${location} is not key=value; begin a comment with #`);
    }
    const bare = isOfJava ? written : (/^(["'])([^"']*)\1$/.exec(written)?.[2] ?? written);
    const { value, hasStray } = resolveEscapes(bare, isOfJava);
    if (hasStray) {
      note?.(
        `${location}: ${name} keeps a backslash that Java would drop. Write \\\\ for a backslash`,
      );
    }
    if ((properties.get(name) ?? value) !== value) {
      throw usageError(`${location} gives ${name} a second value; remove one of them`);
    }
    properties.set(name, value);
  }
  return Object.fromEntries(properties);
}

function resolveEscapes(written: string, isOfJava: boolean) {
  let hasStray = false;
  const value = written.replace(/\\(u[\da-fA-F]{4}|.)/gs, (all, sign: string) => {
    if (sign.length > 1) return String.fromCharCode(Number.parseInt(sign.slice(1), 16));
    if (USUAL_ESCAPE.test(sign) || (isOfJava && sign !== "u")) return ESCAPES[sign] ?? sign;
    hasStray = true;
    return all;
  });
  return { value, hasStray };
}

/** Formats properties as text that `parseProperties` can read. */
export function formatProperties(properties: Properties): string {
  const lines = Object.entries(properties).map(([name, value]) => {
    const escaped = value.replace(/[\\\n\r\t]/g, (sign) => JSON.stringify(sign).slice(1, -1));
    const kept = escaped.replace(
      /^\s|\s$/g,
      (space) => `\\u${space.charCodeAt(0).toString(16).padStart(4, "0")}`,
    );
    return `${name}=${kept.replace(/^["']/, "\\$&")}\n`;
  });
  return lines.sort().join("");
}

/**
 * Parses `key=value` arguments of the command line.
 * @throws OperatorError
 */
export function parseKeyValueArguments(words: readonly string[]): Properties {
  const pairs = words.map((word, index) => {
    const at = word.indexOf("=");
    if (at < 1) throw usageError(`Property ${index + 1} is not key=value`);
    return [word.slice(0, at).trim(), word.slice(at + 1)];
  });
  return Object.fromEntries(pairs);
}

function parseToml(text: string, source: string): Properties {
  let table: unknown;
  try {
    table = parse(text)["properties"];
  } catch (error) {
    throw usageError(`Line ${(error as { line: number }).line} of ${source} is not valid TOML`);
  }
  if (typeof table !== "object") throw usageError(`${source} has no table [properties]`);
  return Object.fromEntries(flatten(table, []));
}

/**
 * Joins nested keys with dots, since TOML parses an unquoted `sasl.username = …` as nested tables.
 */
function flatten(value: unknown, path: readonly string[]): [string, string][] {
  if (typeof value !== "object" || Array.isArray(value)) return [[path.join("."), String(value)]];
  return Object.entries(value ?? {}).flatMap(([name, inner]) => flatten(inner, [...path, name]));
}

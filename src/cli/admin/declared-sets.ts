/** What the `apply` commands share: a file declares a named set of schedules or of rules. */

import { basename, extname } from "node:path";
import type { Command } from "commander";
import { decodeText } from "#base/decode-text";
import { parseJsonAround } from "#base/json-text";
import type { SetChange } from "#core/api-types/schedules";
import { adminCommand, type Run, withConfirmation } from "../command.ts";
import { OperatorError, usageError } from "../operator/operator-error.ts";
import { renderTable } from "../operator/table.ts";
import { readInput } from "../read-input.ts";
import { tomlToJson } from "./toml-to-json.ts";

/** What a file declares. */
export interface SetKind {
  /** With an s, it is the name of the list in the file. */
  readonly noun: "schedule" | "rule";
  /** The field that tells entries apart. */
  readonly key: string;
  /** Where a payload is in the file, which stays as it was written. */
  readonly keeps?: readonly string[];
}

export interface ApplyOptions {
  readonly set?: string;
  readonly dryRun?: true;
  readonly replace?: true;
}

/** What a file says, without the name of its set. */
export type Declaration = Readonly<Record<string, unknown>>;

/** Lines that people read; the rest is counted. */
const SHOWN_MAX = 100;
/** Stands for what is no text. */
const DAMAGED = "\uFFFD";

/** The command without its action. */
export function applyingCommand({ noun }: SetKind): Command {
  const purpose =
    `create and change ${noun}s as a file declares them; ` +
    "delete those that it no longer declares";
  return withConfirmation(adminCommand("apply", purpose))
    .argument("<file>", `TOML with [[${noun}s]], or JSON with a list ${noun}s`)
    .option("--set <name>", "name of the set; by default the one in the file, or the file name")
    .option("--dry-run", "only show what would change")
    .option(
      "--replace",
      `take over ${noun}s of other files, and delete all if the file declares none`,
    );
}

/** Reads the file, asks, lets `send` apply it, and reports the changes. */
export async function applyFile(
  run: Run<ApplyOptions>,
  kind: SetKind,
  send: (set: string, body: Declaration) => Promise<readonly SetChange[]>,
): Promise<undefined> {
  const [file = ""] = run.parameters;
  const list = `${kind.noun}s`;
  const { set: named, ...declared } = await readDeclaration(file, kind);
  if (named !== undefined && typeof named !== "string") {
    throw usageError(`"${file}": set is the name of a set, in quotes`);
  }
  if (declared[list] === undefined) {
    throw usageError(`"${file}" declares nothing: expected [[${list}]], or a list ${list}`);
  }
  const set = run.options.set ?? named ?? basename(file, extname(file));
  const isDryRun = run.options.dryRun === true;
  if (!isDryRun) {
    await run.confirmHere(
      `Make the ${list} of the set ${set} as ${file} declares them; others of it are deleted.`,
    );
  }
  const changes = await send(set, declared).catch((error: unknown) => {
    throw error instanceof OperatorError ? inWordsOfFile(error, kind, declared[list]) : error;
  });
  run.report({ changes }, () => describe(changes, kind, isDryRun));
}

/** A file has no numbers to tell entries by, and knows nothing of a request. */
function inWordsOfFile(
  error: OperatorError,
  { noun, key }: SetKind,
  entries: unknown,
): OperatorError {
  const { code, exitCode, message } = error;
  const title = `${noun.charAt(0).toUpperCase()}${noun.slice(1)}`;
  const words = message
    .replace(/^Invalid request body: (Failed to deserialize .* target type: )?/, "")
    .replace(/^The field 'limits\./, "The field '")
    .replace(/^(?:schedule|rule)s\[(\d+)\](\.|: )?/, (place, index: string) => {
      const name = Array.isArray(entries) ? entries[Number(index)]?.[key] : undefined;
      return typeof name === "string" && name !== "" ? `${title} '${name}': ` : place;
    });
  return words === message ? error : new OperatorError(code, words, { exitCode });
}

/** What differs, and how many do not. */
function describe(changes: readonly SetChange[], { noun }: SetKind, isDryRun: boolean): string {
  const different = changes.filter(({ change }) => change !== "unchanged");
  const same = changes.length - different.length;
  const rest = `${same === 1 ? `1 ${noun} is` : `${same} ${noun}s are`} as declared`;
  if (different.length === 0) return rest;
  const table = renderTable(
    [noun.toUpperCase(), isDryRun ? "WOULD BE" : "IS", "FIELDS"],
    different
      .slice(0, SHOWN_MAX)
      .map(({ name, change, fields }) => [name, change, fields?.join(", ")]),
  );
  const hidden = different.length - SHOWN_MAX;
  const more = hidden > 0 ? `\nand ${hidden} more, which --json lists` : "";
  return `${table}${more}${same === 0 ? "" : `\n\n${rest}`}`;
}

async function readDeclaration(file: string, { noun, keeps }: SetKind): Promise<Declaration> {
  const { text, damage } = decode(await readInput(file));
  const isJson = /^[{[]\s*(["{}\]]|$)/.test(text);
  try {
    const json = isJson ? text : tomlToJson(text);
    if (damage !== undefined && json.includes(DAMAGED)) throw damage;
    const whole = json.startsWith("[") ? `{"${noun}s":${json}}` : json;
    return parseJsonAround(whole, keeps) as Declaration;
  } catch (error) {
    throw usageError(`"${file}" is no ${isJson ? "JSON" : "TOML"}: ${(error as Error).message}`);
  }
}

/** Damage does no harm in comments. */
function decode(bytes: Uint8Array): { readonly text: string; readonly damage?: unknown } {
  try {
    return { text: decodeText(bytes).trim() };
  } catch (damage) {
    return { text: new TextDecoder().decode(bytes).trim(), damage };
  }
}

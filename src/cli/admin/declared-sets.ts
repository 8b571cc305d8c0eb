/**
 * Shared code of the `apply` commands, which apply a file that declares a named set of schedules or
 * rules.
 */

import { basename, extname } from "node:path";
import type { Command } from "commander";
import { errorMessage } from "#base/error-message";
import { type DeclaredSetChange, formatChangedFields } from "#core/api-types/schedules";
import {
  type DeclaredSetKind,
  parseDeclarationFile,
  rewordForFile,
} from "#platform/config/declaration-file";
import { adminCommand, type CommandRun, withYesFlagInHelp } from "../command.ts";
import { OperatorError, usageError } from "../operator/operator-error.ts";
import { renderTable } from "../operator/table.ts";
import { readFileOrStdin } from "../read-input.ts";

export type { DeclaredSetKind };

export interface ApplyOptions {
  readonly set?: string;
  readonly dryRun?: true;
  readonly replace?: true;
}

/** The contents of the file of an `apply` command, without the name of its set. */
export type SetDeclaration = Readonly<Record<string, unknown>>;

/** Maximum number of changes in the table. Further changes are only counted. */
const SHOWN_MAX = 100;

/** Creates an `apply` command without an action. */
export function createApplyCommand({ noun }: DeclaredSetKind): Command {
  const purpose =
    `create and change ${noun}s as a file declares them; ` +
    "delete those that it no longer declares";
  return withYesFlagInHelp(adminCommand("apply", purpose))
    .argument("<file>", `TOML with [[${noun}s]], or JSON with a list ${noun}s`)
    .option("--set <name>", "name of the set; by default the one in the file, or the file name")
    .option("--dry-run", "only show what would change")
    .option(
      "--replace",
      `take over ${noun}s of other files, and delete all if the file declares none`,
    );
}

/** Reads the file, prompts for confirmation, calls `send` to apply it, and reports the changes. */
export async function applyDeclaredSetFile(
  run: CommandRun<ApplyOptions>,
  kind: DeclaredSetKind,
  send: (set: string, body: SetDeclaration) => Promise<readonly DeclaredSetChange[]>,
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
    throw rewordError(error, (message) => rewordForFile(message, kind, declared[list]));
  });
  run.report({ changes }, () => describe(changes, kind, isDryRun));
}

/** Changes the message of a command's error, and keeps its code. */
export function rewordError(error: unknown, reword: (message: string) => string): unknown {
  if (!(error instanceof OperatorError)) return error;
  const { code, exitCode, message } = error;
  const words = reword(message);
  return words === message ? error : new OperatorError(code, words, { exitCode });
}

/** Formats a table of the changed entries, and the number of unchanged entries. */
function describe(
  changes: readonly DeclaredSetChange[],
  { noun }: DeclaredSetKind,
  isDryRun: boolean,
): string {
  const different = changes.filter(({ change }) => change !== "unchanged");
  const same = changes.length - different.length;
  const rest = `${same === 1 ? `1 ${noun} is` : `${same} ${noun}s are`} as declared`;
  if (different.length === 0) return rest;
  const table = renderTable(
    [noun.toUpperCase(), isDryRun ? "WOULD BE" : "IS", "FIELDS"],
    different
      .slice(0, SHOWN_MAX)
      .map((each) => [each.name, each.change, each.fields && formatChangedFields(each)]),
  );
  const hidden = different.length - SHOWN_MAX;
  const more = hidden > 0 ? `\nand ${hidden} more, which --json lists` : "";
  return `${table}${more}${same === 0 ? "" : `\n\n${rest}`}`;
}

async function readDeclaration(file: string, kind: DeclaredSetKind): Promise<SetDeclaration> {
  const bytes = await readFileOrStdin(file);
  try {
    return parseDeclarationFile(bytes, file, kind);
  } catch (error) {
    throw usageError(errorMessage(error));
  }
}

import type { Command, Option } from "commander";
import { usageError } from "./operator-error.ts";

/**
 * Expands commands that were abbreviated to an unambiguous prefix: `part lead pin` becomes
 * `partitions leadership pin`. Options in front of their command move behind it: `-y nodes drain
 * n1` becomes `nodes drain -y n1`. `help nodes drain` becomes `nodes drain --help`. All other words
 * stay unchanged.
 *
 * @throws OperatorError when a prefix matches several commands
 */
export function expandAbbreviations(program: Command, words: readonly string[]): string[] {
  const path: string[] = [];
  const options: string[] = [];
  let command = program;
  let at = 0;
  while (at < words.length && command.commands.length > 0) {
    const word = words[at] as string;
    if (word.startsWith("-")) {
      const length = optionLength(command, word);
      if (length === 0) break;
      options.push(...words.slice(at, at + length));
      at += length;
      continue;
    }
    if (word === "help") {
      options.push("--help");
      at++;
      continue;
    }
    const match = findCommand(command, word, words[at + 1]);
    if (match === undefined) break;
    path.push(match.name());
    command = match;
    at++;
  }
  return [...path, ...options, ...words.slice(at)];
}

/** Returns how many words a subcommand's option takes up, or 0 if `word` is no such option. */
function optionLength(command: Command, word: string): number {
  const [flag = ""] = word.split("=", 1);
  if (command.options.some((option) => isCalled(option, flag))) return 0;
  const option = findOption(command, flag);
  if (option === undefined) return 0;
  return option.required && !word.includes("=") ? 2 : 1;
}

function isCalled({ long, short }: Option, flag: string): boolean {
  return long === flag || short === flag;
}

function findOption(command: Command, flag: string): Option | undefined {
  for (const each of command.commands) {
    const found = each.options.find((option) => isCalled(option, flag)) ?? findOption(each, flag);
    if (found !== undefined) return found;
  }
  return undefined;
}

/**
 * The oldest top-level commands. They win when a prefix is ambiguous, so that existing
 * abbreviations keep working.
 */
const OLDEST_COMMANDS: ReadonlySet<string> = new Set([
  "server",
  "cluster",
  "nodes",
  "partitions",
  "logs",
  "metadata",
  "snapshots",
  "config",
]);

/**
 * Abbreviations that worked in a published version and that newer commands would make ambiguous.
 * The key is the parent command and the abbreviation.
 */
const RESERVED_ABBREVIATIONS: ReadonlyMap<string, string> = new Map([
  ["access r", "revoke"],
  ["stet st", "state"],
  ["stet sc", "schedules"],
  ["stet i", "invocations"],
  ["stet r", "rules"],
  ["stet v", "vqueues"],
  ["stet k", "kafka-clusters"],
  ["rules e", "enable"],
  ["subscriptions c", "create"],
  ["subscriptions r", "delete"],
]);

function findCommand(parent: Command, word: string, next = "-"): Command | undefined {
  const { commands } = parent;
  const namesOf = (command: Command) => [command.name(), ...command.aliases()];
  const name = RESERVED_ABBREVIATIONS.get(`${parent.name()} ${word}`) ?? word;
  const exact = commands.find((command) => namesOf(command).includes(name));
  if (exact !== undefined) return exact;
  const similar = commands.filter(
    (command) => takes(command, next) && namesOf(command).some((each) => each.startsWith(word)),
  );
  const first = similar.filter((command) => OLDEST_COMMANDS.has(command.name()));
  const found = parent.parent === null && first.length > 0 ? first : similar;
  if (found.length < 2) return found[0];
  const names = found.map((command) => command.name()).join(", ");
  throw usageError(`"${word}" may be any of: ${names}`);
}

/**
 * Returns whether `command` can be followed by the word `next`. This resolves ambiguous
 * abbreviations: `serv` alone means `server`, but `serv list` means `services list`.
 */
function takes({ commands, registeredArguments }: Command, next: string): boolean {
  return next.startsWith("-") || commands.length > 0 || registeredArguments.length > 0;
}

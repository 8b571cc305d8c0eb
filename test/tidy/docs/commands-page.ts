import type { Command, Option } from "commander";
import { GENERAL_OPTIONS } from "#cli/help/help";
import { createProgram, type ProgramOptions } from "#cli/program";
import { capitalized, sentence, table, wrap } from "./markdown.ts";

const INTRODUCTION = `# Commands

\`stet\` runs and manages nodes, services and invocations. Every command has \`--help\` with
examples, and you can abbreviate it as long as it is unambiguous: \`stet inv ls\`. The commands of
Restate's \`restate\` have the same names and flags here, except \`cloud\`, \`example\` and
\`config\`, which are missing.

## Which cluster

Commands use a node's admin API, at the first of these addresses:

1. \`--admin\`, \`RESTATE_ADMIN_URL\` or \`RESTATE_HOST\`
2. \`-e staging\`, for \`admin_base_url\` and \`bearer_token\` under \`[staging]\` in
   \`~/.config/restate/config.toml\`. If a variable overrides it, commands that ask first fail.
   Others send the token there
3. \`http://localhost:9070\`

Commands for nodes and their data (\`cluster\`, \`nodes\`, \`partitions\`, \`logs\`,
\`metadata\`, \`backup\`, \`snapshots\`, \`config\`, \`contracts\`) can use the node port
instead, with \`--address\` or \`STET_ADDRESS\`, such as \`http://node-1:5122\`. They try
several in order. By default they use \`http://localhost:9070\`, and
\`http://127.0.0.1:5122\` if that does not answer.

\`cluster provision\` always uses the node port, since the admin API starts with the cluster.
\`partitions unsafe-recover\` tries it first, in case that API has not started.

## Output

All commands use the states of the console: queued, scheduled, running, failing, waiting, paused,
succeeded, failed, cancelled and killed. JSON and SQL also have the statuses of Restate.

In a terminal, tables wrap. In a pipe or file, each row is one line.

Before asking about more than ten invocations, a command counts them by cause.

## In scripts

\`--json\` prints one JSON document. Results go to standard output; remarks, questions and
errors to standard error, errors as JSON too.

Commands that change something ask first, unless the change is easy to undo, as with
\`nodes drain\`. \`--yes\` skips the question; every command accepts it. Any value in \`CI\` skips
it too, except for commands for nodes and their data. Without a terminal, \`cluster resume\`,
\`cluster finish-upgrade\` and \`schedules\` continue without asking, except \`schedules delete\`;
the others end. \`--dry-run\` only shows what would happen, where a command has it.

Exit codes:

| code | when |
| ---- | --- |
| 0    | done |
| 1    | failed, or refused |
| 2    | wrong arguments or options |
| 3    | not confirmed, as there was no terminal: add \`--yes\` |
| 4    | not found |
| 5    | no connection |
| 6    | not allowed |
| 7    | declined, or ended with Ctrl-C |
| 8    | the server failed |
| 9    | \`stet audit verify\`: a restore has undone the known entry |

Commands for nodes and their data exit with 0, 1 or 2.`;

/** Every command with its arguments and options; what all of a kind have is said above. */
export function commandsPage(): string {
  const options = { version: "", operators: { variables: {} } } as unknown as ProgramOptions;
  const program = createProgram(options);
  const groups = program.createHelp().visibleCommands(program).map(printTop);
  return [INTRODUCTION, ...groups].join("\n\n");
}

function printTop(command: Command): string {
  const isGroup = command.createHelp().visibleCommands(command).length > 0;
  if (!isGroup) return printSingle(command);
  const description = wrap(sentence(capitalized(descriptionOf(command))));
  const parts = [`## stet ${command.name()}`, description];
  return [...parts, ...leavesOf(command, `stet ${command.name()}`)].join("\n\n");
}

/** A command without subcommands needs no table. */
function printSingle(command: Command): string {
  const path = `stet ${command.name()}`;
  const [usage, does = "", options] = rowOf(command, path);
  return [
    `## ${path}`,
    ...(command.registeredArguments.length > 0 ? [usage] : []),
    wrap(sentence(capitalized(does))),
    ...(options === "" ? [] : [wrap(`Options: ${options}`)]),
  ].join("\n\n");
}

function leavesOf(command: Command, path: string): string[] {
  const inner = command.createHelp().visibleCommands(command);
  const own = command.registeredArguments.length > 0;
  const rows = own ? [rowOf(command, path)] : [];
  const nested = inner.flatMap((each) => {
    const words = `${path} ${each.name()}`;
    const isGroup = each.commands.length > 0;
    return isGroup
      ? each.commands.map((leaf) => rowOf(leaf, `${words} ${leaf.name()}`))
      : [rowOf(each, words)];
  });
  return [table(["command", "does", "options"], [...rows, ...nested].map(shortenOptions))];
}

/** A shorter list of options is repeated, since a reference would not be quicker to read. */
const REPEATED_OPTIONS_MAX = 6;

function shortenOptions(row: string[], index: number, rows: string[][]): string[] {
  const [usage = "", does = "", options = ""] = row;
  const isLong = options.split(" ").length > REPEATED_OPTIONS_MAX;
  return isLong && rows[index - 1]?.[2] === options ? [usage, does, "as in the row above"] : row;
}

function rowOf(command: Command, path: string): string[] {
  const parameters = command.registeredArguments.map((argument) => {
    const name = argument.variadic ? `${argument.name()}...` : argument.name();
    return argument.required ? ` <${name}>` : ` [${name}]`;
  });
  const options = command.createHelp().visibleOptions(command).filter(isOwn);
  return [
    `\`${path}${parameters.join("")}\``,
    descriptionOf(command),
    options.map((option) => `\`${option.long ?? option.flags}\``).join(" "),
  ];
}

function isOwn({ long = "" }: Option): boolean {
  return !GENERAL_OPTIONS.has(long ?? "") && long !== "--dry-run";
}

/** What it does, and what else it is called. */
function descriptionOf(command: Command): string {
  const aliases = command.aliases().map((alias) => `\`${alias}\``);
  const description = command.description().replace(/\.$/, "");
  return aliases.length === 0 ? description : `${description} (also ${aliases.join(", ")})`;
}

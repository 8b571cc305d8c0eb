/**
 * Lays out every help text in this order: purpose, examples, usage, specific options, remarks,
 * general options.
 */
import { type Command, Help, type Option } from "commander";
import { ADMIN_EXAMPLES } from "./admin-examples.ts";
import { OPERATOR_EXAMPLES } from "./operator-examples.ts";

/** Options that many commands share. The help lists them separately, at its end. */
export const GENERAL_OPTIONS: ReadonlySet<string> = new Set([
  "--help",
  "--json",
  "--yes",
  "--admin",
  "--auth-token",
  "--environment",
  "--address",
  "--connect-timeout",
  "--request-timeout",
  "--insecure-skip-tls-verify",
  "--time-format",
  "--table-style",
  "--verbose",
  "--quiet",
  "--watch",
  "--interval",
]);

/** Descriptions are wrapped only if at least this many columns are left for them. */
const WRAPPED_WIDTH_MIN = 20;

/** Top-level commands by help topic. The first topic gets all commands that are not listed. */
const TOPICS: Readonly<Record<string, string>> = {
  "Calls and their state:": "",
  "Develop:": "new add dev test-server connect replay",
  "Services and what drives them:":
    "services deployments releases schedules subscriptions kafka-clusters events change-feed " +
    "rules vqueues contracts",
  "Run a cluster:":
    "server cluster nodes partitions logs metadata backup snapshots import config keys",
  "Access and tools:": "access login logout audit whoami openapi completions",
};

/**
 * Configures the help of a program and of all its commands.
 * @param print appends a newline, and tolerates a reader that closes the pipe early, such as `head`
 */
export function layOutHelp(program: Command, print: (text: string) => void): void {
  for (const command of program.commands) {
    const named = Object.entries(TOPICS).find(([, all]) => all.split(" ").includes(command.name()));
    command.helpGroup(named?.[0] ?? Object.keys(TOPICS)[0] ?? "");
  }
  const configure = (command: Command): void => {
    command.configureHelp({ formatHelp, groupItems, minWidthToWrap: WRAPPED_WIDTH_MIN });
    command.configureOutput({ writeOut: (text) => print(text.replace(/\n$/, "")) });
    for (const each of command.commands) configure(each);
  };
  configure(program);
  program.addHelpText("afterAll", ({ command, error }) => {
    const helper = command.createHelp();
    const output = command.configureOutput();
    const helpWidth = error ? output.getErrHelpWidth?.() : output.getOutHelpWidth?.();
    helper.prepareContext(helpWidth === undefined ? {} : { helpWidth });
    return `\n${generalOptions(command, helper)}`;
  });
}

/**
 * Returns the usage examples of a command. A command that only has subcommands gets two of their
 * examples.
 */
export function examplesOf(command: Command): readonly string[] {
  const all = `${ADMIN_EXAMPLES}${OPERATOR_EXAMPLES}`.split("\n");
  const below = all.filter((line) => isExampleOf(command, line));
  const innerOf = (line: string) => command.commands.find((each) => isExampleOf(each, line));
  const own = below.filter((line) => innerOf(line) === undefined);
  if (own.length > 0) return own;
  const other = below.find((line) => innerOf(line) !== innerOf(below[0] ?? "")) ?? below[1];
  return [below[0], other].filter((line) => line !== undefined);
}

function isExampleOf(command: Command, line: string): boolean {
  const above = command.parent === null ? "" : `${pathOf(command.parent)} `;
  const names = [command.name(), ...command.aliases()];
  return names.some((name) => `${line} `.startsWith(`${above}${name} `));
}

function formatHelp(command: Command, helper: Help): string {
  const own: Help = Object.assign(Object.create(helper), {
    commandDescription: () => "",
    visibleOptions: () => helper.visibleOptions(command).filter((option) => !isGeneral(option)),
  });
  const purpose = command.description().replace(/^./, (first) => first.toUpperCase());
  const usage = Help.prototype.formatHelp.call(own, command, own);
  const examples = examplesOf(command).map((line) => `  ${line}`);
  const head = helper.boxWrap(purpose.replace(/\.?$/, "."), helper.helpWidth ?? 80);
  return [head, "", "Examples:", ...examples, "", usage].join("\n");
}

/** Groups the commands by topic, in the order of `TOPICS`. */
const groupItems: Help["groupItems"] = (all, visible, topicOf) => {
  const order = Object.keys(TOPICS);
  const groups = [...Help.prototype.groupItems(all, visible, topicOf)];
  return new Map(groups.sort(([left], [right]) => order.indexOf(left) - order.indexOf(right)));
};

function generalOptions(command: Command, helper: Help): string {
  const options = helper.visibleOptions(command).filter(isGeneral);
  const width = Math.max(...options.map((option) => helper.optionTerm(option).length));
  const items = options.map((option) =>
    helper.formatItem(helper.optionTerm(option), width, helper.optionDescription(option), helper),
  );
  return ["General options:", ...items].join("\n");
}

function isGeneral({ long = "", short, optional }: Option): boolean {
  // An option with an optional value is not general. That excludes the `--json` of the schedule
  // commands, which can take their input.
  return (GENERAL_OPTIONS.has(long) && !optional) || short === "-V";
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}

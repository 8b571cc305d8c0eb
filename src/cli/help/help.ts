/** The order of every help: purpose, examples, usage, own options, remarks, general options. */
import { type Command, Help, type Option } from "commander";
import { ADMIN_EXAMPLES } from "./admin-examples.ts";
import { OPERATOR_EXAMPLES } from "./operator-examples.ts";

/** What every command of a kind has. */
export const GENERAL_OPTIONS: ReadonlySet<string> = new Set([
  ...["--help", "--json", "--yes", "--admin", "--auth-token", "--environment", "--address"],
  ...["--connect-timeout", "--request-timeout", "--insecure-skip-tls-verify", "--time-format"],
  ...["--table-style", "--verbose", "--quiet", "--watch", "--interval"],
]);

/** Descriptions wrap if so many columns are left for them. */
const WRAPPED_WIDTH_MIN = 20;

/** The first commands by topic; the first topic has all that are not named. */
const TOPICS: Readonly<Record<string, string>> = {
  "Calls and their state:": "",
  "Develop:": "new dev test-server connect replay",
  "Services and what drives them:":
    "services deployments releases schedules subscriptions kafka-clusters events change-feed " +
    "rules vqueues contracts",
  "Run a cluster:":
    "server cluster nodes partitions logs metadata backup snapshots import config keys",
  "Access and tools:": "access login logout audit whoami openapi completions",
};

/**
 * Lays out the help of a command line and of all its commands.
 *
 * @param print ends the line, and does not mind a reader that leaves early, as `head` does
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

/** The examples of a command; a group shows the first ones of two of its commands. */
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

/** In the order of the topics. */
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
  // The --json of schedules also takes their input.
  return (GENERAL_OPTIONS.has(long) && !optional) || short === "-V";
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}

import { Command, CommanderError, InvalidArgumentError, Option } from "commander";
import { escapeForDisplay } from "#base/display-text";
import type { WorkerAssignment } from "#node/supervisor/worker";
import { type AddCommandArguments, createAddCommand } from "./add-command.ts";
import { ADMIN_COMMANDS } from "./admin/admin-commands.ts";
import { escapeNegatedWords } from "./admin/invocations/negated-words.ts";
import { type OperatorEnvironment, Program } from "./command.ts";
import { completionsCommands } from "./completions.ts";
import { type ConnectArguments, createConnectCommand } from "./connect-command.ts";
import { createDevCommand, type DevArguments } from "./dev-command.ts";
import { layOutHelp } from "./help/help.ts";
import { addUsageSuggestion } from "./mistakes.ts";
import { createNewCommand, type NewCommandArguments } from "./new-command.ts";
import { expandAbbreviations } from "./operator/abbreviations.ts";
import { OPERATOR_COMMANDS } from "./operator/operator-commands.ts";
import { type ExitCode, OperatorError } from "./operator/operator-error.ts";
import { SERVER_FLAGS } from "./server-flags.ts";
import { createTestServerCommand, type TestServerArguments } from "./test-server-command.ts";

/** The arguments of `stet server`. Configuration values are not parsed yet. */
export interface ServerArguments {
  readonly configFile: string | undefined;
  readonly dumpConfiguration: boolean;
  readonly production: boolean;
  /**
   * IDs of nodes that are lost for good, for a last-resort recovery: this node then continues as
   * the only replica of the cluster's metadata.
   */
  readonly lostNodes: readonly number[];
  /** True if the operator vouches for this machine's clock. */
  readonly trustsClock: boolean;
  /**
   * Identifies which of a machine's several nodes this process runs. The parent process passes it.
   */
  readonly machinePart: WorkerAssignment | undefined;
  /** Configuration keys that were set by flags, with their unparsed values. */
  readonly flags: Readonly<Record<string, string | boolean | readonly string[]>>;
}

/** The dependencies of the commands, which `main.ts` provides. */
export interface ProgramOptions {
  readonly version: string;
  runServer(request: ServerArguments): Promise<void>;
  connect(request: ConnectArguments): Promise<void>;
  develop(request: DevArguments): Promise<void>;
  create(request: NewCommandArguments): Promise<void>;
  add(request: AddCommandArguments): Promise<void>;
  serveTests(request: TestServerArguments): Promise<void>;
  readonly operators: OperatorEnvironment;
}

/**
 * Builds the `stet` command. Nothing heavy loads before a command runs.
 * @param firstWord the first argument. If it is the full name of a command, the other commands that
 *   call a cluster are not built, since that takes longer than most commands do.
 */
export function createProgram(options: ProgramOptions, firstWord?: string): Command {
  const program = new Program("stet", options.operators)
    .description("Durable execution server, compatible with Restate SDKs and clients.")
    .version(`stet ${options.version}`, "-V, --version", "print the version")
    .helpOption("-h, --help", "print help")
    .helpCommand(false)
    // An option after a subcommand belongs to that subcommand, even if the root command has an
    // option of the same name.
    .enablePositionalOptions();
  program.addCommand(createServerCommand(options));
  program.addCommand(createDevCommand(options.develop));
  program.addCommand(createNewCommand(options.create));
  program.addCommand(createAddCommand(options.add));
  program.addCommand(createConnectCommand(options.connect));
  program.addCommand(createTestServerCommand(options.serveTests));
  if (!program.commands.some((command) => command.name() === firstWord)) {
    const all = Object.entries({ ...ADMIN_COMMANDS, ...OPERATOR_COMMANDS });
    const named = all.filter(([name]) => name === firstWord);
    for (const [, create] of named.length > 0 ? named : all) program.addCommand(create());
    program.addCommand(completionsCommands());
  }
  layOutHelp(program, (text) => options.operators.terminal.print(text));
  return program;
}

/**
 * Runs the command that the arguments name. Commands may be abbreviated.
 * @returns the exit code if no command ran: 0 after help, 2 for invalid arguments
 */
export async function runProgram(
  program: Command,
  words: readonly string[],
): Promise<ExitCode | undefined> {
  prepare(program);
  try {
    await program.parseAsync(expand(program, words), { from: "user" });
    return undefined;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
    throw error;
  }
}

function expand(program: Command, words: readonly string[]): string[] {
  try {
    const expanded = expandAbbreviations(program, escapeNegatedWords(words));
    // `expandAbbreviations` moves a command's flags behind the command. If such a flag still comes
    // first, the user has left out the command.
    const [first = ""] = expanded;
    const owner = ownerOf(first, program);
    if (owner !== undefined) program.error(`error: name the command first: ${owner} ${first} …`);
    return expanded;
  } catch (error) {
    if (error instanceof OperatorError) return program.error(`error: ${error.message}`);
    throw error;
  }
}

/** Returns the name of a subcommand that accepts a flag, if `command` itself does not. */
function ownerOf(word: string, command: Command): string | undefined {
  const [flag] = word.split("=");
  const takesFlag = ({ options }: Command) =>
    options.some(({ long, short, hidden }) => !hidden && (flag === long || flag === short));
  if (takesFlag(command)) return undefined;
  const owner = command.commands.find(takesFlag);
  return owner && `${command.name()} ${owner.name()}`;
}

/**
 * Configures help and error output for a command and its subcommands. Commander must not exit the
 * process, which could cut off pending output.
 */
function prepare(command: Command): void {
  command
    .helpOption("-h, --help", "print help")
    .showHelpAfterError("(run with --help for the accepted flags)")
    .configureOutput({
      outputError: (text, write) => write(escapeForDisplay(addUsageSuggestion(command, text))),
    })
    .exitOverride();
  for (const each of command.commands) prepare(each);
}

function createServerCommand(options: ProgramOptions): Command {
  const command = new Command("server")
    .description("Run a Stet node. Flags override the environment, which overrides the file.")
    .helpOption("-h, --help", "print help")
    .option("-c, --config-file <path>", "TOML configuration file (also STET_CONFIG)")
    .option("--dump-config", "print the effective configuration as TOML and exit")
    .option(
      "--production",
      "defaults for production: do not provision a cluster by itself, require TLS where possible",
    )
    .addOption(
      new Option(
        "--unsafe-recover-metadata <lost nodes...>",
        "last resort, for one start: recover the metadata after a permanent loss of quorum",
      ).argParser(addNodeIds),
    )
    .option("--unsafe-trust-clock", "for one start: use this clock although no other confirms it")
    .addOption(new Option("--machine-part <json>").argParser(JSON.parse).hideHelp())
    .addOption(new Option("--no-logo").hideHelp())
    .addOption(new Option("--metadata-store-address <url>").hideHelp());

  for (const flag of SERVER_FLAGS) {
    command.addOption(new Option(flag.syntax, flag.description));
    if (flag.alias !== undefined) command.addOption(new Option(flag.alias).hideHelp());
  }
  return command.action(async (given: Record<string, unknown>) => {
    for (const text of findDoubleFlags(given)) options.operators.terminal.note(text);
    await options.runServer(toRequest(given));
  });
}

/**
 * Returns a warning for each flag that was given in both of its spellings, with different values.
 */
function findDoubleFlags(given: Readonly<Record<string, unknown>>): string[] {
  return SERVER_FLAGS.flatMap(({ syntax, alias = syntax, key }) => {
    const [value, other] = [syntax, alias].map((each) => given[attributeOf(each)]);
    if (value === undefined || other === undefined || String(value) === String(other)) return [];
    return [`${new Option(alias).long} and --${key} have different values: the node uses --${key}`];
  });
}

function toRequest(given: Readonly<Record<string, unknown>>): ServerArguments {
  const flags: Record<string, string | boolean | readonly string[]> = {};
  for (const { syntax, alias, key } of SERVER_FLAGS) {
    const value = given[attributeOf(syntax)] ?? (alias && given[attributeOf(alias)]);
    // The cast is safe: Commander passes a flag's value as a string, `true`, or an array of
    // strings.
    if (value !== undefined) flags[key] = splitCommas(value as string | boolean | string[]);
  }
  const configFile = given["configFile"];
  return {
    configFile: typeof configFile === "string" ? configFile : undefined,
    dumpConfiguration: given["dumpConfig"] === true,
    production: given["production"] === true,
    lostNodes: (given["unsafeRecoverMetadata"] as readonly number[] | undefined) ?? [],
    trustsClock: given["unsafeTrustClock"] === true,
    machinePart: given["machinePart"] as WorkerAssignment | undefined,
    flags,
  };
}

/** Lists may be given as `--roles a,b`, as `--roles a b`, or repeated. */
function splitCommas(value: string | boolean | string[]): string | boolean | string[] {
  if (!Array.isArray(value)) return value;
  return value.flatMap((item) => item.split(",")).filter((item) => item !== "");
}

/** Parses comma-separated node IDs such as `N2` or `2`, and appends them to `before`. */
function addNodeIds(text: string, before: readonly number[] = []): readonly number[] {
  const ids = text.split(",").map((word) => /^N?([1-9]\d*)$/.exec(word.trim())?.[1]);
  if (ids.includes(undefined)) throw new InvalidArgumentError("Expected node ids, such as N2,N3.");
  return [...before, ...ids.map(Number)];
}

function attributeOf(syntax: string): string {
  return new Option(syntax).attributeName();
}

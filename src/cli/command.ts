/**
 * Shared code of the commands that call a running cluster: common options, setup, error output and
 * exit codes.
 */
import { Command, Option } from "commander";
import {
  type AddressFlags,
  findOperatorTargets,
  resolveAdminAddress,
  type TargetFlags,
} from "./admin/admin-address.ts";
import { AdminClient } from "./admin/admin-client.ts";
import { TIME_FORMATS, TimeFormatter } from "./admin/times.ts";
import type { RunNodeOptions } from "./backup/restored-node.ts";
import { ClusterClient, type OperatorTransport } from "./operator/cluster-client.ts";
import { type CommandIo, createCommandIo, printFailure } from "./operator/command-io.ts";
import { type ExitCode, usageError } from "./operator/operator-error.ts";
import { parseTimeoutMs } from "./operator/operator-values.ts";
import { renderBorderedTable, renderTable, type TableCell } from "./operator/table.ts";
import type { Terminal } from "./operator/terminal.ts";

/** The dependencies of commands on the process and the machine. Tests replace them. */
export interface OperatorEnvironment {
  readonly terminal: Terminal;
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** Loads the client for the node port. It is loaded only when a command needs it. */
  openCalls(options: { readonly connectTimeoutMs: number }): Promise<OperatorTransport>;
  /** Runs a node in this process until it stops; resolves with its exit code. */
  runNode(request: RunNodeOptions): Promise<0 | 1>;
  /** Whether credentials may come from the metadata service of the machine; never in tests. */
  readonly mayAskInstance?: boolean;
  /** Called with the exit code when the command has finished. */
  onExit(exitCode: ExitCode): void;
  pause(durationMs: number): Promise<void>;
  monotonicMs(): number;
  /**
   * Catches the first Ctrl-C, so that a command can print a message. A second Ctrl-C ends the
   * process.
   */
  awaitInterrupt(): InterruptHandler;
}

/** A handler for Ctrl-C that a command has installed. */
export interface InterruptHandler {
  readonly happened: Promise<"interrupted">;
  /** Removes the handler, so that Ctrl-C ends the process again. */
  forget(): void;
}

/** The root command. It holds the environment that all subcommands use. */
export class Program extends Command {
  readonly environment: OperatorEnvironment;

  constructor(name: string, environment: OperatorEnvironment) {
    super(name);
    this.environment = environment;
  }
}

/** Parsed options that commands share. Only some commands accept the optional fields. */
export interface CommonCommandOptions extends TargetFlags {
  readonly connectTimeout: string;
  readonly requestTimeout: string;
  readonly insecureSkipTlsVerify?: true;
  readonly timeFormat?: string;
  readonly tableStyle?: string;
  readonly verbose?: number;
  readonly quiet?: number;
  /**
   * True for a bare `--json`, which requests JSON output. A string for commands that take their
   * input as `--json <text>`.
   */
  readonly json?: true | string;
  readonly yes?: true;
  readonly dryRun?: true;
  readonly watch?: true;
  readonly interval?: string;
}

/**
 * The context of one execution of a command: its parsed arguments, its clients for the cluster, and
 * helpers for output and prompts. `withAction` creates it and passes it to the command's action.
 */
export interface CommandRun<O = object> extends CommandIo {
  readonly options: O & CommonCommandOptions;
  /** Positional arguments, in order. */
  readonly parameters: readonly string[];
  readonly client: AdminClient;
  /** Sends operator requests about nodes and partitions, over the admin API or the node port. */
  readonly cluster: ClusterClient;
  readonly environment: OperatorEnvironment;
  readonly terminal: Terminal;
  readonly times: TimeFormatter;
  table(headers: readonly string[], rows: readonly (readonly TableCell[])[]): string;
  /** Prints text for people, such as the context of a prompt. Prints nothing with `--json`. */
  show(text: string): void;
  /**
   * Prints the command's plan and prompts for confirmation. In a dry run it only prints the plan
   * and returns false.
   * @throws OperatorError if the user does not confirm; see `confirm`
   */
  agreeTo(plan: object, text: () => string, prompt: string): Promise<boolean>;
  /** Prints a message that is not part of the result, unless `--quiet` is set. */
  note(text: string): void;
}

/** Creates a command that only groups subcommands. */
export function commandGroup(
  name: string,
  description: string,
  commands: readonly Command[],
): Command {
  const group = new Command(name).description(description).helpCommand(false);
  for (const command of commands) group.addCommand(command);
  return group;
}

function connectedCommand(name: string, description: string): Command {
  const command = new Command(name);
  command.on("option:environment", (environment: string) => {
    const { allEnvironments = [] } = command.opts<AddressFlags>();
    command.setOptionValue("allEnvironments", [...allEnvironments, environment]);
  });
  return command
    .description(description)
    .option("--admin <url>", "admin API of a node (also RESTATE_ADMIN_URL)")
    .option(
      "--auth-token <token>",
      "token of the admin API, or of a proxy (also RESTATE_AUTH_TOKEN)",
    )
    .option("-e, --environment <name>", "section of ~/.config/restate/config.toml")
    .option("--connect-timeout <duration>", "connection timeout", "3s")
    .option("--request-timeout <duration>", "request timeout", "13s")
    .option("--insecure-skip-tls-verify", "trust any certificate")
    .addOption(new Option("-y, --yes", "skip the confirmation").hideHelp());
}

const count = (_text: string, before = 0): number => before + 1;

/**
 * Creates a command that uses the admin API, with the common options. `withAction` adds its action.
 */
export function adminCommand(
  name: string,
  description: string,
  json = new Option("--json", "print JSON, for scripts"),
): Command {
  return connectedCommand(name, description)
    .addOption(
      new Option("--time-format <format>", "how times are printed")
        .choices(TIME_FORMATS)
        .default("human"),
    )
    .addOption(
      new Option("--table-style <style>", "how tables are printed")
        .choices(["compact", "borders"])
        .default("compact"),
    )
    .addOption(new Option("-v, --verbose", "show each request").argParser(count))
    .addOption(new Option("-q, --quiet", "print results only").argParser(count))
    .addOption(json);
}

/**
 * Creates an operator command, which manages nodes and their data and can also use the node port.
 */
export function operatorCommand(name: string, description: string): Command {
  return connectedCommand(name, description)
    .option(
      "-s, --address <addresses>",
      "ask the node port instead, of the first of these nodes that answers (also STET_ADDRESS)",
    )
    .option("--json", "print JSON, for scripts");
}

/** Creates an admin command with `--watch`, for output that changes over time. */
export function watchableCommand(name: string, description: string): Command {
  return adminCommand(name, description)
    .option("-w, --watch", "refresh the output continuously")
    .option("-n, --interval <seconds>", "refresh interval", "1");
}

/** Creates an admin command that changes something, with `--yes` and `--dry-run`. */
export function mutatingCommand(name: string, description: string): Command {
  return withYesFlagInHelp(adminCommand(name, description)).option(
    "--dry-run",
    "only show what would change",
  );
}

/**
 * Lists `--yes` in the help of a command that prompts. Every command accepts `--yes`, so that
 * scripts need not know which commands prompt.
 */
export function withYesFlagInHelp(command: Command): Command {
  command.options.find(({ long }) => long === "--yes")?.hideHelp(false);
  return command;
}

/** Changes the default of `--request-timeout`, for a command with slow requests. */
export function withRequestTimeout(command: Command, timeout: string): Command {
  command.options.find(({ long }) => long === "--request-timeout")?.default(timeout);
  return command.setOptionValueWithSource("requestTimeout", timeout, "default");
}

/**
 * Sets the action of a command. The exit code is 0 unless the action returns another, and errors
 * are printed. With `--watch`, the action repeats until it fails.
 */
export function withAction<O = object>(
  command: Command,
  run: (run: CommandRun<O>) => Promise<ExitCode | undefined>,
): Command {
  return command.action(async () => {
    const { environment } = rootCommandOf(command) as Program;
    const { terminal } = environment;
    const { json, watch, interval } = command.opts<CommonCommandOptions>();
    let present: CommandRun<O> | undefined;
    try {
      for (;;) {
        present = createRun<O>(command, environment);
        const exitCode = (await run(present)) ?? 0;
        environment.onExit(exitCode);
        if (watch !== true || exitCode !== 0) return;
        await environment.pause(secondsOf(interval) * 1_000);
        terminal.clear();
      }
    } catch (error) {
      const exitCode = printFailure(terminal, error, json === true);
      environment.onExit(isOperatorCommand(command) && exitCode > 2 ? 1 : exitCode);
    } finally {
      await present?.cluster.close();
    }
  });
}

/** Whether this is an operator command. Operator commands exit only with 0, 1 or 2. */
function isOperatorCommand({ options }: Command): boolean {
  return options.some(({ long }) => long === "--address");
}

/** Whether the command makes a change that is hard to undo, and so has a confirmation. */
function asksFirst({ options }: Command): boolean {
  return options.some(({ long, hidden }) => long === "--yes" && !hidden);
}

function createRun<O>(command: Command, environment: OperatorEnvironment): CommandRun<O> {
  const options = command.opts<O & CommonCommandOptions>();
  const { terminal, variables } = environment;
  const isOperators = isOperatorCommand(command);
  const times = () => ({
    connectTimeoutMs: parseTimeoutMs(options.connectTimeout),
    timeoutMs: parseTimeoutMs(options.requestTimeout),
  });
  let client: AdminClient | undefined;
  const openClient = (): AdminClient => {
    if (client !== undefined) return client;
    const address = resolveAdminAddress(options, variables, (text) => terminal.note(text));
    const { admin: url, token, mismatch } = address;
    if (mismatch !== undefined) {
      if (asksFirst(command)) throw usageError(mismatch);
      terminal.note(`Warning: ${mismatch}`);
    }
    if (options.address !== undefined && (options.admin ?? options.environment) !== undefined) {
      terminal.note("Warning: beside -e or --admin, the command ignores --address");
    }
    client = new AdminClient({
      ...times(),
      url,
      token,
      extendsQueryTimeout: command.getOptionValueSource("requestTimeout") === "default",
      onWaiting: (text) => terminal.status(text),
      variables,
      skipsTlsVerify: options.insecureSkipTlsVerify === true,
      ...(options.verbose === undefined ? {} : { onAnswer: (line) => terminal.note(line) }),
    });
    return client;
  };
  const speaker = createCommandIo(terminal, {
    isJson: options.json === true,
    isAgreed: options.yes === true || (!isOperators && Boolean(variables["CI"])),
    isForOperators: isOperators,
  });
  const show = (text: string): void => {
    if (options.json !== true) terminal.print(text);
  };
  return {
    ...speaker,
    options,
    parameters: command.processedArgs
      .flat()
      .filter((value) => value !== undefined)
      .map(String),
    get client() {
      return openClient();
    },
    cluster: new ClusterClient(() => ({
      ...times(),
      endpoints: findOperatorTargets(options, variables),
      openAdmin: openClient,
      openCalls: (given) => environment.openCalls(given),
    })),
    environment,
    terminal,
    times: new TimeFormatter(options.timeFormat ?? "human", Date.now()),
    table: options.tableStyle === "borders" ? renderBorderedTable : renderTable,
    show,
    agreeTo: async (plan, text, prompt) => {
      if (options.dryRun === true) speaker.report({ ...plan, dry_run: true }, text);
      else {
        if (options.quiet === undefined || options.yes !== true) show(text());
        await speaker.confirm(prompt);
      }
      return options.dryRun !== true;
    },
    note: (text) => {
      if (options.quiet === undefined) terminal.note(text);
    },
  };
}

function secondsOf(text = "1"): number {
  const seconds = Number(text);
  if (seconds > 0) return seconds;
  throw usageError(`"${text}" is not a refresh interval: expected seconds, such as 2`);
}

/** Returns the root command above a subcommand. */
export function rootCommandOf(command: Command): Command {
  return command.parent === null ? command : rootCommandOf(command.parent);
}

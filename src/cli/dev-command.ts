import { Command, InvalidArgumentError } from "commander";

/** The validated arguments of `stet dev`. */
export interface DevArguments {
  readonly configFile: string | undefined;
  /** Ports that the services listen on. Empty if none was given. */
  readonly ports: readonly number[];
  /** The command that starts the service. Empty if none was given. */
  readonly command: readonly string[];
  /** Whether to restart the command when source files change. */
  readonly restarts: boolean;
  /**
   * Set to run a temporary node, which can run beside other nodes. If undefined, the project
   * folder's node runs, with its persistent data.
   */
  readonly temporaryNode: TemporaryNodeOptions | undefined;
}

/**
 * Options of a temporary node for scripts. Its data is deleted on exit unless `isRetained` is set.
 */
export interface TemporaryNodeOptions {
  readonly usesRandomPorts: boolean;
  readonly usesUnixSockets: boolean;
  readonly isRetained: boolean;
}

interface GivenOptions {
  readonly port?: readonly number[];
  readonly configFile?: string;
  readonly restart: boolean;
  readonly useRandomPorts?: true;
  readonly useUnixSockets?: true;
  readonly retain?: true;
}

const PORT_MAX = 65_535;

/** Creates `stet dev`, which runs a node for the service in the current folder. */
export function createDevCommand(run: (request: DevArguments) => Promise<void>): Command {
  return new Command("dev")
    .alias("up")
    .description("Run a node for the service in this folder, and show its calls.")
    .argument("[command...]", "starts the service, such as: stet dev -- python app.py")
    .passThroughOptions()
    .option("-p, --port <ports>", "where services listen: PORT, else 9080", collectPorts)
    .option("-c, --config-file <path>", "TOML configuration file (also STET_CONFIG)")
    .option("--no-restart", "leave the command alone when sources change")
    .option("-r, --use-random-ports", "a node beside others: free ports, data deleted at the end")
    .option("-u, --use-unix-sockets", "the same on sockets in the folder of its data only")
    .option("--retain", "keep the data of such a node")
    .addHelpText(
      "after",
      "\nWithout a command it takes what listens there, else the script dev, app-dev or start" +
        "\nof package.json. State is kept in .stet/dev. Configuration holds as for stet server.",
    )
    .action(async (command: readonly string[], given: GivenOptions) => {
      const { port: ports = [], configFile, restart: restarts } = given;
      await run({ command, ports, configFile, restarts, temporaryNode: toTemporaryNode(given) });
    });
}

function toTemporaryNode(given: GivenOptions): TemporaryNodeOptions | undefined {
  const usesRandomPorts = given.useRandomPorts === true;
  const usesUnixSockets = given.useUnixSockets === true;
  if (!usesRandomPorts && !usesUnixSockets) return undefined;
  return { usesRandomPorts, usesUnixSockets, isRetained: given.retain === true };
}

/** Parses `--port`, which may be repeated or list ports with commas. */
function collectPorts(text: string, before: readonly number[] = []): readonly number[] {
  const ports = text.split(",").map((word) => (/^\d{1,5}$/.test(word.trim()) ? Number(word) : 0));
  if (ports.every((port) => port > 0 && port <= PORT_MAX)) return [...before, ...ports];
  throw new InvalidArgumentError("Expected ports, such as 9080.");
}

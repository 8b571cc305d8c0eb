import { Command, InvalidArgumentError, Option } from "commander";
import { parseDurationMs } from "#base/duration";
import { DIAL_IN_NAME_RULE, isDialInName } from "#core/model/index";
import { APPLY_RULES_HELP, ruleFieldsOf } from "./admin/deployments/apply-rules.ts";
import {
  newReleaseBodyOf,
  type ReleaseFlags,
  withReleaseFlags,
} from "./admin/releases/release-flags.ts";

/** The validated arguments of `stet connect`. */
export interface ConnectArguments {
  readonly endpoint: string;
  /** Set for handlers that do not support HTTP/2. */
  readonly usesHttp1: boolean;
  /** Ingress URLs of the nodes. */
  readonly nodes: readonly string[];
  readonly name: string;
  readonly secret: string | undefined;
  /** URL of the admin API that registers the deployment. */
  readonly admin: string;
  /** Token for the admin API, if that requires authentication. */
  readonly token: string | undefined;
  readonly isForced: boolean;
  /** The gradual release that a new deployment name starts, in the format of the admin API. */
  readonly release: object | undefined;
  readonly isBreakingAllowed: boolean;
  /** The longest wait for running calls after SIGTERM or SIGINT. */
  readonly shutdownTimeoutMs: number;
  /** Set with `--apply-rules`, to the entries of the rules file. */
  readonly rules?: readonly unknown[] | undefined;
}

/** Kubernetes kills a container 30 seconds after SIGTERM. */
const SHUTDOWN_TIMEOUT = "25s";
const TOKEN_PREFIX = "stet_";
/** Matches a node address. An address without a scheme must have a port. */
const ADDRESS =
  /^(?:https?:\/\/([^\s/:?#@]+|\[[0-9a-f:]+\])(:\d+)?\/?|([^\s/:?#@]+|\[[0-9a-f:]+\]):\d+)$/i;

/** Creates `stet connect`, which lets handlers serve a cluster that cannot connect to them. */
export function createConnectCommand(run: (request: ConnectArguments) => Promise<void>): Command {
  const command = new Command("connect")
    .description("run handlers that the nodes of a cluster cannot reach")
    .argument("<endpoint>", "where the handlers are: http://localhost:9080 or 9080", parseEndpoint)
    .requiredOption(
      "--to <addresses>",
      "ingress of nodes: localhost:8080, or https://host with TLS; several with commas",
      collectNodes,
    )
    .option("--name <name>", "of the deployment; that of its address if left out", parseName)
    .addOption(
      new Option(
        "--secret <secret>",
        "that of ingress.dial-in-secret, or a token of the role deployer",
      ).env("STET_DIAL_IN_SECRET"),
    )
    .addOption(
      new Option(
        "--auth-token <token>",
        "token of the admin API; the secret if that is one, and this is left out",
      ).env("RESTATE_AUTH_TOKEN"),
    )
    .option(
      "--admin <url>",
      "admin API, for the registration; port 9070 of the first address if left out",
    )
    .option("--use-http1.1", "for handlers that do not speak HTTP/2")
    .addOption(
      new Option("--shutdown-timeout <duration>", "how long a stop waits for running steps")
        .argParser(parseShutdownTimeout)
        .default(parseShutdownTimeout(SHUTDOWN_TIMEOUT), SHUTDOWN_TIMEOUT),
    )
    .option("--force", "register again, as after a change of options or a removed handler")
    .option("--apply-rules", APPLY_RULES_HELP)
    .option(
      "--breaking",
      "also if a service would change its type, or a release has breaking changes",
    );
  return withReleaseFlags(command)
    .addHelpText(
      "after",
      "\nEach node calls the handlers itself. One that is named tells of the others, which are" +
        "\nfound if the addresses that they advertise can be reached from here; else name all." +
        "\nRuns until it is stopped. Start several with one --name to share the load." +
        "\nOn SIGTERM or Ctrl-C it takes no new calls, and waits until the running ones have" +
        "\nended or suspended, or for a second signal. It exits with 1 if it cut off a call." +
        "\nWith --share or --steps, a new --name starts a gradual release. A restart rejoins" +
        "\nthat release, and never starts it again or ends it, even with --force.",
    )
    .action(async (endpoint: string, given: GivenOptions) => {
      await run(toRequest(endpoint, given));
    });
}

interface GivenOptions extends ReleaseFlags {
  readonly to: readonly string[];
  readonly name?: string;
  readonly secret?: string;
  readonly admin?: string;
  readonly authToken?: string;
  readonly shutdownTimeout: number;
  readonly force?: boolean;
  readonly breaking?: boolean;
  readonly applyRules?: boolean;
  readonly "useHttp1.1"?: boolean;
}

function toRequest(endpoint: string, given: GivenOptions): ConnectArguments {
  const { to: nodes, name, secret, admin, authToken, force, "useHttp1.1": usesHttp1 } = given;
  const { hostname, port } = new URL(endpoint);
  const first = new URL(nodes[0] ?? "");
  return {
    endpoint,
    nodes,
    name: name ?? `${hostname.replace(/[^a-z0-9.-]/g, "")}-${port || "80"}`,
    secret: secret?.trim(),
    admin: admin?.replace(/\/+$/, "") ?? `${first.protocol}//${first.hostname}:9070`,
    token: (authToken ?? (secret?.startsWith(TOKEN_PREFIX) === true ? secret : undefined))?.trim(),
    isForced: force === true,
    release: newReleaseBodyOf(given),
    isBreakingAllowed: given.breaking === true,
    usesHttp1: usesHttp1 === true,
    shutdownTimeoutMs: given.shutdownTimeout,
    rules: given.applyRules === true ? (ruleFieldsOf(true).rules ?? []) : undefined,
  };
}

function parseEndpoint(text: string): string {
  const url = withHost(text);
  if (URL.canParse(url) && /^https?:$/.test(new URL(url).protocol)) return url;
  throw new InvalidArgumentError("Write it as http://localhost:9080, or 9080.");
}

/** Expands an address to a URL. A bare port means localhost, and the default scheme is http. */
function withHost(text: string): string {
  const address = /^\d+$/.test(text) ? `localhost:${text}` : text;
  return /^[\w+-]+:\/\//.test(address) ? address : `http://${address}`;
}

function parseShutdownTimeout(text: string): number {
  try {
    return Math.ceil(parseDurationMs(text));
  } catch {
    throw new InvalidArgumentError("Write a duration with its unit, such as 25s or 10m.");
  }
}

function parseName(text: string): string {
  if (isDialInName(text)) return text;
  throw new InvalidArgumentError(`Not a name: ${DIAL_IN_NAME_RULE}.`);
}

/** Parses `--to`, which may be repeated or list addresses with commas. */
function collectNodes(text: string, before: readonly string[] = []): readonly string[] {
  const nodes = text.split(",").map((item) => {
    const address = item.trim();
    const url = withHost(address);
    if ((ADDRESS.test(address) || /^\d+$/.test(address)) && URL.canParse(url))
      return new URL(url).origin;
    throw new InvalidArgumentError(
      "Write host and port, such as localhost:8080, or https://host behind a proxy with TLS.",
    );
  });
  return [...before, ...nodes];
}

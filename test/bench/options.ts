/** The command line of the benchmark. */
import { parseArgs } from "node:util";
import { readFlags, UsageError } from "../fixtures/usage-error.ts";
import { AGENT } from "./agent.ts";
import type { DeploymentKind } from "./helpers.ts";
import { REAL_WORKLOADS } from "./load/jobs.ts";
import type { Target } from "./servers.ts";
import { AT_LEADER, TIMERS, WORKLOADS } from "./workloads.ts";

const SCALE_PARTS = [
  "suspended",
  "pending",
  "journal",
  "long-journals",
  "completed",
  "schedules",
  "operations",
  "outage",
  "slow-recovery",
  "overload",
  "large-store",
  "waiting-messages",
] as const;
/** These parts can measure an earlier revision. */
const OUTAGE_PARTS: readonly string[] = ["outage", "slow-recovery"];
const FAULTS = ["none", "restart", "failover"] as const;
const CONSOLE_PARTS = ["index", "requests", "pages", "consoles", "calls"] as const;
const LIMIT_PAIRS = ["plain", "scope", "key", "permit"] as const;
const CLOSED_LOOPS = [...WORKLOADS, AGENT].map(({ name }) => name);
const WORKLOAD_NAMES = [...CLOSED_LOOPS, TIMERS];
const NODES_WORKLOADS = [...CLOSED_LOOPS, AT_LEADER];
const ROUND_OPTIONS = ["baseline", "rounds", "seconds", "warm-up", "port-base"];
/** These modes refuse all other options. */
const TAKEN_BY = {
  latency: [...ROUND_OPTIONS, "real-work", "targets", "nodes", "encryption"],
  "real-work": [
    ...ROUND_OPTIONS,
    "only",
    "targets",
    "nodes",
    "encryption",
    "incompressible",
    "cold",
  ],
  threads: [...ROUND_OPTIONS, "clients"],
};
/** The server refuses a higher `worker.threads`. */
const THREADS_MAX = 64;
const SINGLES = ["stet", "oracle", "baseline", "none"];

export const HELP = `Usage: node test/bench/run.ts [options]

Compares Stet with the original server on this machine, in alternating rounds, both syncing their
logs to disk. Prints a table and writes everything to .bench/results-<time>.json.

Options:
  --only NAME,…        workloads: ${WORKLOAD_NAMES.join(", ")} (default: all)
                       with --nodes: ${NODES_WORKLOADS.join(", ")}
                       with --real-work: ${REAL_WORKLOADS.join(", ")}
                       with --scale: ${SCALE_PARTS.join(", ")}
                       with --console: ${CONSOLE_PARTS.join(", ")}
                       with --limits: ${LIMIT_PAIRS.join(", ")}
  --targets NAME,…     oracle, stet (default: both)
  --deployment NAME,…  light, sdk (default: both)
  --clients N,…        clients of the closed loops (default: 1,32,128)
  --rounds N           rounds per row; medians are printed (default: 3)
  --seconds N          measured time per round and server (default: 1.5)
                       with --scale: how long the overload lasts (default: 300)
  --warm-up N          with --nodes, --threads and --limits: the most seconds for which a server is
                       warmed (default: 150); also with --real-work and --latency (default: 20)
  --port-base N        first of ten ports on the loopback interface (default: 20600)
  --real-work          payloads of real sizes and handlers of the SDK: calls, CPU, bytes to disk
                       and between nodes, and peak memory (default: 4 rounds of 4 seconds). With
                       --nodes each server is a cluster, --baseline adds that build, and
                       --encryption gives each Stet a master key
  --incompressible     with --real-work: random bytes instead of JSON
  --cold               with --real-work: new nodes get 8 seconds of load instead of a warm-up
                       (default: 3 rounds of 4 seconds)
  --latency            p50, p90 and p99 of orders at a light load: alone, and beside chats and
                       documents of 4 MB (default: 4 rounds of 8 seconds); takes --targets,
                       --baseline, --nodes and --encryption
  --threads N,…        only Stet, with each of these values of worker.threads: CPU time and counts
                       per call, and memory per node (defaults: 128 clients for each node, 4 rounds
                       of 3 seconds); takes --baseline, and one number as --clients
  --nodes N            one node beside a cluster of N on this machine, load on all of its ingresses
                       (defaults: stet, light, counter, 128 clients, 4 rounds of 3 seconds); with
                       --profile a profile per node of the cluster
  --singles NAME,…     with --nodes: the servers that also run as one node: stet, oracle, baseline,
                       or none (default: all of them; with --profile, none)
  --baseline FOLDER    CPU time per call beside another build, such as ../before/.build;
                       with --nodes, that build takes part in the same rounds
  --profile            only Stet, under the CPU profiler; prints where the time went (defaults:
                       light, 32 clients, one round of 8 seconds)
  --scale              only the limits: many suspended invocations, timers, steps, completed calls
                       (default target: stet)
  --revision REVISION  with --scale --only ${OUTAGE_PARTS.join(",")}: builds that revision,
                       and measures it instead of the present build
  --fault NAME         with --scale --only outage, while the calls wait: none (default), restart, or
                       failover, which starts three nodes and kills one
  --rest N             with --scale --only outage: seconds of each measurement at rest (default: 60)
  --sql                only SQL: 20 statements over 100,000 retained invocations
  --journals           only SQL over journals: time and CPU of 17 statements, as JSON and Arrow
  --console            only Stet: how soon pages of the console answer with a million invocations,
                       and what ten open ones cost
  --data FOLDER        with --sql: keeps what the servers store in this folder, and uses what an
                       earlier run has left there; for Stet alone, its default target, rows are
                       written into the store at once, and not made by calls. With --journals
                       and --console it only keeps the data
  --calls-per-second N with --sql: calls beside the statements (default: 1000)
  --scale-divisor N    makes the amounts of --scale, --sql and --console smaller by this factor, or
                       larger if it is below one (default: 1); with --nodes, the calls before the
                       early round
  --ways               only Stet: HTTP/1.1, HTTP/2, gRPC and streams of sends; handlers over
                       HTTP/2 and gRPC, and those that dialled in
  --limits             only Stet: CPU time of calls under a limit that has capacity, beside the
                       same calls without one (defaults: 64 clients, 5 rounds); takes
                       --scale-divisor, and with --baseline it measures that build instead
  --encryption         only Stet: CPU time per call with and without a master key
  --tracing            only Stet: CPU time per call without traces, and with 1 % of them exported
  --backups            only Stet: calls without and with the archive of the log, and during backups
  --restore            only Stet: a backup of 10 GB and its restore, beside a plain copy; needs 30
                       GB of disk, and takes --data and --scale-divisor
  --help               print this text

Environment:
  STET_COMMAND         how to start Stet (default: node_modules/.bin/stet server)
  ORACLE_MODULES       node_modules folder with the original server
                       (default: test/compat/conformance/node_modules, which make bench fills)

Exit code: 0 when everything was measured, 1 when an answer was wrong or missing, 2 on wrong usage.
`;

/** What to run. */
export interface Options {
  readonly mode:
    | "compare"
    | "real-work"
    | "latency"
    | "threads"
    | "profile"
    | "scale"
    | "nodes"
    | "sql"
    | "journals"
    | "console"
    | "ways"
    | "limits"
    | "baseline"
    | "encryption"
    | "tracing"
    | "backups"
    | "restore";
  readonly workloads: readonly string[];
  readonly realWorkloads: readonly (typeof REAL_WORKLOADS)[number][];
  readonly isIncompressible: boolean;
  readonly isCold: boolean;
  /** Each of these values of `worker.threads` gets a server. */
  readonly threads: readonly number[];
  readonly isEncrypted: boolean;
  readonly targets: readonly Target[];
  readonly deployments: readonly DeploymentKind[];
  readonly clients: readonly number[];
  readonly rounds: number;
  readonly seconds: number;
  /** The longest warm-up of one server. */
  readonly warmUpSeconds: number;
  readonly portBase: number;
  /** Size of the cluster that is compared with one node. */
  readonly nodeCount: number;
  /** The servers that run as one node beside their cluster. */
  readonly singles: readonly string[];
  /** Folder of another built Stet to measure beside. */
  readonly baseline: string | undefined;
  readonly isProfiled: boolean;
  readonly scaleParts: readonly (typeof SCALE_PARTS)[number][];
  /** The revision of Stet that is measured instead of the present build. */
  readonly revision: string | undefined;
  /** What happens to the nodes while calls wait out an outage. */
  readonly fault: (typeof FAULTS)[number];
  readonly restSeconds: number;
  readonly consoleParts: readonly (typeof CONSOLE_PARTS)[number][];
  readonly limitPairs: readonly (typeof LIMIT_PAIRS)[number][];
  /** Folder with the data of a server that was filled before. */
  readonly data: string | undefined;
  /** Beside statements of SQL. */
  readonly callsPerSecond: number;
  /** Makes the amounts of the scale parts smaller. */
  readonly scaleDivisor: number;
}

const COMPARE_DEFAULTS = {
  deployment: "light,sdk",
  clients: "1,32,128",
  rounds: "3",
  seconds: "1.5",
};
const PROFILE_DEFAULTS = { deployment: "light", clients: "32", rounds: "1", seconds: "8" };
const NODES_DEFAULTS = { deployment: "light", clients: "128", rounds: "4", seconds: "3" };
const DEFAULTS = {
  compare: COMPARE_DEFAULTS,
  "real-work": { ...COMPARE_DEFAULTS, rounds: "4", seconds: "4" },
  latency: { ...COMPARE_DEFAULTS, rounds: "4", seconds: "8" },
  threads: NODES_DEFAULTS,
  scale: { ...COMPARE_DEFAULTS, seconds: "300" },
  sql: COMPARE_DEFAULTS,
  journals: COMPARE_DEFAULTS,
  profile: PROFILE_DEFAULTS,
  nodes: NODES_DEFAULTS,
  console: COMPARE_DEFAULTS,
  ways: COMPARE_DEFAULTS,
  limits: { ...COMPARE_DEFAULTS, clients: "64", rounds: "5" },
  baseline: COMPARE_DEFAULTS,
  encryption: COMPARE_DEFAULTS,
  tracing: COMPARE_DEFAULTS,
  backups: COMPARE_DEFAULTS,
  restore: COMPARE_DEFAULTS,
} as const;

/** @throws UsageError with a sentence for the user */
export function parseOptions(parameters: readonly string[]): Options | "help" {
  const { values, tokens } = parse(parameters);
  if (values.help) return "help";
  const mode = pickMode(values);
  refuseOthers(
    mode,
    tokens.flatMap((token) => (token.kind === "option" ? [token.name] : [])),
  );
  const fallback = { ...DEFAULTS[mode], ...(values.cold && { rounds: "3" }) };
  const isRealWork = mode === "real-work" || mode === "latency";
  const isAlone = !isRealWork && !["compare", "profile", "sql", "journals"].includes(mode);
  const targets = values.targets ?? (isAlone || values.data !== undefined ? "stet" : undefined);
  const only = values.only ?? (mode === "nodes" ? "counter" : undefined);
  const workloadNames = mode === "nodes" ? NODES_WORKLOADS : WORKLOAD_NAMES;
  const hasOwnParts = ["real-work", "scale", "sql", "console", "limits"].includes(mode);
  const scaleParts = mode === "scale" ? list("only", values.only, SCALE_PARTS) : [];
  const isOutage = mode === "scale" && scaleParts.every((part) => OUTAGE_PARTS.includes(part));
  if (values.revision !== undefined && !isOutage) {
    throw new UsageError(`--revision needs --scale, and --only ${OUTAGE_PARTS.join(" or ")}`);
  }
  if (values.fault !== "none" && !scaleParts.includes("outage")) {
    throw new UsageError("--fault needs --scale --only outage");
  }
  return {
    mode,
    workloads: hasOwnParts ? [] : list("only", only, workloadNames),
    realWorkloads: mode === "real-work" ? list("only", values.only, REAL_WORKLOADS) : [],
    isIncompressible: values.incompressible,
    isCold: values.cold,
    threads: readThreads(values),
    isEncrypted: values.encryption,
    targets: mode === "profile" ? ["stet"] : list("targets", targets, ["oracle", "stet"]),
    deployments: list("deployment", values.deployment ?? fallback.deployment, ["light", "sdk"]),
    clients: (values.clients ?? fallback.clients).split(",").map((text) => whole("clients", text)),
    rounds: whole("rounds", values.rounds ?? fallback.rounds),
    seconds: number("seconds", values.seconds ?? fallback.seconds),
    warmUpSeconds: number("warm-up", values["warm-up"] ?? (isRealWork ? "20" : "150")),
    portBase: whole("port-base", values["port-base"]),
    nodeCount: whole("nodes", values.nodes ?? "1"),
    singles: list("singles", values.singles ?? (values.profile ? "none" : undefined), SINGLES),
    baseline: values.baseline,
    isProfiled: values.profile,
    data: values.data,
    callsPerSecond: number("calls-per-second", values["calls-per-second"]),
    scaleParts,
    revision: values.revision,
    fault: one("fault", values.fault, FAULTS),
    restSeconds: number("rest", values.rest),
    consoleParts: mode === "console" ? list("only", values.only, CONSOLE_PARTS) : [],
    limitPairs: mode === "limits" ? list("only", values.only, LIMIT_PAIRS) : [],
    scaleDivisor: number("scale-divisor", values["scale-divisor"]),
  };
}

function parse(parameters: readonly string[]) {
  return readFlags(() =>
    parseArgs({
      args: [...parameters],
      tokens: true,
      options: {
        only: { type: "string" },
        targets: { type: "string" },
        deployment: { type: "string" },
        clients: { type: "string" },
        rounds: { type: "string" },
        seconds: { type: "string" },
        "warm-up": { type: "string" },
        "port-base": { type: "string", default: "20600" },
        "real-work": { type: "boolean", default: false },
        incompressible: { type: "boolean", default: false },
        cold: { type: "boolean", default: false },
        latency: { type: "boolean", default: false },
        threads: { type: "string" },
        nodes: { type: "string" },
        singles: { type: "string" },
        baseline: { type: "string" },
        profile: { type: "boolean", default: false },
        scale: { type: "boolean", default: false },
        revision: { type: "string" },
        fault: { type: "string", default: "none" },
        rest: { type: "string", default: "60" },
        sql: { type: "boolean", default: false },
        journals: { type: "boolean", default: false },
        data: { type: "string" },
        "calls-per-second": { type: "string", default: "1000" },
        console: { type: "boolean", default: false },
        ways: { type: "boolean", default: false },
        limits: { type: "boolean", default: false },
        encryption: { type: "boolean", default: false },
        backups: { type: "boolean", default: false },
        restore: { type: "boolean", default: false },
        tracing: { type: "boolean", default: false },
        "scale-divisor": { type: "string", default: "1" },
        help: { type: "boolean", default: false },
      },
    }),
  );
}

function refuseOthers(mode: Options["mode"], given: readonly string[]): void {
  if (mode === "latency" || mode === "threads" || mode === "real-work") {
    const other = given.find((name) => name !== mode && !TAKEN_BY[mode].includes(name));
    if (other !== undefined) throw new UsageError(`--${mode} does not take --${other}`);
  }
  if (!given.includes("cold")) return;
  if (mode !== "real-work") throw new UsageError("--cold needs --real-work");
  if (given.includes("warm-up")) throw new UsageError("--cold does not take --warm-up");
}

function readThreads({ threads, clients }: ReturnType<typeof parse>["values"]): readonly number[] {
  if (threads === undefined) return [];
  if (clients?.includes(",")) throw new UsageError("--threads takes one number as --clients");
  const counts = threads.split(",").map((text) => whole("threads", text));
  if (counts.every((count) => count <= THREADS_MAX)) return [...new Set(counts)];
  throw new UsageError(`--threads takes at most ${THREADS_MAX}, as in 1,2,4,8, not "${threads}"`);
}

function pickMode(values: ReturnType<typeof parse>["values"]): Options["mode"] {
  if (values.latency) return "latency";
  if (values.threads !== undefined) return "threads";
  if (values["real-work"]) {
    return "real-work";
  }
  if (values.incompressible) throw new UsageError("--incompressible needs --real-work");
  if (values.profile && values.scale) throw new UsageError("Choose --profile or --scale");
  if (values.scale && values.nodes !== undefined) throw new UsageError("Choose --scale or --nodes");
  if (values.nodes !== undefined) return "nodes";
  if (values.sql) return "sql";
  if (values.journals) return "journals";
  if (values.console) return "console";
  if (values.ways) return "ways";
  if (values.limits) return "limits";
  if (values.encryption) return "encryption";
  if (values.tracing) return "tracing";
  if (values.backups) return "backups";
  if (values.restore) return "restore";
  if (values.profile) return "profile";
  if (values.baseline !== undefined && !values.scale) return "baseline";
  return values.scale ? "scale" : "compare";
}

function list<Name extends string>(
  option: string,
  text: string | undefined,
  known: readonly Name[],
): readonly Name[] {
  if (text === undefined) return known;
  return text.split(",").map((name) => one(option, name, known));
}

function one<Name extends string>(option: string, name: string, known: readonly Name[]): Name {
  const match = known.find((candidate) => candidate === name);
  if (match !== undefined) return match;
  throw new UsageError(`--${option} knows ${known.join(", ")}, and not "${name}"`);
}

function whole(option: string, text: string): number {
  const value = number(option, text);
  if (Number.isInteger(value)) return value;
  throw new UsageError(`--${option} needs a whole number, not "${text}"`);
}

function number(option: string, text: string): number {
  const value = Number(text);
  if (text !== "" && Number.isFinite(value) && value > 0) return value;
  throw new UsageError(`--${option} needs a number above zero, not "${text}"`);
}

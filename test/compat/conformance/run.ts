/**
 * Runs the conformance suite and prints one line per check.
 *
 * The same checks run against the original server (`oracle`) and against Stet; where the two
 * differ on purpose the check knows each one's answer. See README.md for usage.
 */

import { parseArgs } from "node:util";
import { isolateNetwork } from "../../fixtures/loopback.ts";

import { explainUsage, readFlags, UsageError, wholeNumber } from "../../fixtures/usage-error.ts";
import { allChecks } from "./checks/index.ts";
import { appliesTo, type Check } from "./support/check.ts";
import { CheckContext, Fixture } from "./support/context.ts";
import { hasFailures, type Outcome, printTable, writeJson } from "./support/table.ts";
import { within } from "./support/wait.ts";
import { NotThisWay, WAYS, type Way } from "./support/way.ts";

const HELP = `Usage: node test/compat/conformance/run.ts [options]

Runs every check against the original server, then against Stet in each way in and out, and prints
a table with a column per way.

Options:
  --way NAMES         only these columns, with commas:
${describeWays().join("\n")}
  --target NAME       only the columns of oracle or stet
  --filter TEXT       only checks whose id, topic or name contains TEXT (repeatable)
  --list              print the checks and stop
  --concurrency N     checks in flight at once (default: 12)
  --running URLS      use a running server: "<ingress URL>,<admin URL>" (one column only)
  --json FILE         also write the results to FILE
  --verbose           print each check as it ends, and why one is not of a way
  --help              print this text

Environment:
  STET_COMMAND                how to start Stet (default: node_modules/.bin/stet server)
  CONFORMANCE_ORACLE_COMMAND  how to start the oracle
  ORACLE_MODULES              node_modules folder with the oracle
  CONFORMANCE_PORT_BASE       first port to use (default: whatever is free)
  CONFORMANCE_KEEP            keep the base directories and logs of the servers

Exit code: 0 when every check holds in every column, 1 otherwise, 2 on wrong usage.
`;

const CHECK_DEADLINE_MS = 100_000;

interface Options {
  readonly ways: readonly Way[];
  readonly checks: readonly Check[];
  readonly concurrency: number;
  readonly running: string | undefined;
  readonly jsonFile: string | undefined;
  readonly verbose: boolean;
}

const open: { fixture?: Fixture } = {};

async function main(): Promise<number> {
  const options = readOptions();
  const hasOracle = options.ways.some(({ target }) => target === "oracle");
  if (hasOracle && options.running === undefined) await isolateNetwork();
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.on(signal, () => {
      const closing = open.fixture?.close() ?? Promise.resolve();
      void closing.finally(() => process.exit(130));
    });
  }
  // Handlers of abandoned attempts may reject after their check is over.
  process.on("unhandledRejection", () => {});
  const results = new Map<Way, Map<string, Outcome>>();
  for (const way of options.ways) results.set(way, await runWay(way, options));
  printTable(options.checks, results);
  if (options.jsonFile !== undefined) writeJson(options.jsonFile, options.checks, results);
  return hasFailures(results) ? 1 : 0;
}

function readOptions(): Options {
  const { values } = readFlags(() =>
    parseArgs({
      options: {
        way: { type: "string" },
        target: { type: "string" },
        filter: { type: "string", multiple: true },
        list: { type: "boolean", default: false },
        concurrency: { type: "string", default: "12" },
        running: { type: "string" },
        json: { type: "string" },
        verbose: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    }),
  );
  if (values.help) {
    process.stdout.write(HELP);
    process.exit(0);
  }
  const checks = allChecks.filter((check) => matches(check, values.filter));
  assertUnique(allChecks);
  if (values.list) {
    for (const check of checks) {
      const mark = check.differs === undefined ? "" : `  [differs: ${check.differs}]`;
      process.stdout.write(`${check.id.padEnd(9)} ${check.topic}: ${check.name}${mark}\n`);
    }
    process.stdout.write(`${checks.length} checks\n`);
    process.exit(0);
  }
  if (checks.length === 0) throw new UsageError("No check matches --filter");
  const ways = chooseWays(values);
  if (values.running !== undefined && ways.length > 1) {
    throw new UsageError("--running needs one column: name it with --way");
  }
  return {
    ways,
    checks,
    concurrency: wholeNumber("--concurrency", values.concurrency, 1),
    running: values.running,
    jsonFile: values.json,
    verbose: values.verbose,
  };
}

function describeWays(): string[] {
  const indent = " ".repeat(24);
  return WAYS.map(({ name, description }) => `${indent}${name.padEnd(8)} ${description}`);
}

function chooseWays({ way, target }: { way?: string; target?: string }): readonly Way[] {
  if (target !== undefined && !/^(oracle|stet|both)$/.test(target)) {
    throw new UsageError(`--target knows oracle, stet, both, and not "${target}"`);
  }
  const names = way?.split(",") ?? WAYS.map(({ name }) => name);
  const ways = names.map((name) => {
    const found = WAYS.find((each) => each.name === name.trim());
    if (found !== undefined) return found;
    throw new UsageError(`--way knows ${WAYS.map((each) => each.name).join(", ")}, not "${name}"`);
  });
  return ways.filter((each) => target === undefined || target === "both" || each.target === target);
}

function matches(check: Check, filters: readonly string[] | undefined): boolean {
  if (filters === undefined) return true;
  return filters.some((filter) =>
    [check.id, check.topic, check.name].some((text) => text.includes(filter)),
  );
}

function assertUnique(checks: readonly Check[]): void {
  const seen = new Set<string>();
  for (const { id } of checks) {
    if (seen.has(id)) throw new Error(`Two checks are called ${id}`);
    seen.add(id);
  }
}

async function runWay(way: Way, options: Options): Promise<Map<string, Outcome>> {
  const startedAt = Date.now();
  const note = (text: string) => process.stderr.write(`[${way.name}] ${text}\n`);
  const outcomes = new Map<string, Outcome>();
  try {
    const [ingress = "", admin = ""] = options.running?.split(",") ?? [];
    open.fixture = await Fixture.open(way, ingress === "" ? undefined : { ingress, admin });
  } catch (error) {
    note(`cannot start: ${String(error)}`);
    for (const { id } of options.checks) {
      outcomes.set(id, { kind: "failed", durationMs: 0, detail: "the server did not start" });
    }
    return outcomes;
  }
  note(`ready after ${Date.now() - startedAt} ms`);
  await runChecks(open.fixture, options, outcomes, note);
  await open.fixture.close();
  delete open.fixture;
  note(`finished after ${Math.round((Date.now() - startedAt) / 1000)} s`);
  return outcomes;
}

async function runChecks(
  fixture: Fixture,
  { checks, concurrency, verbose }: Options,
  outcomes: Map<string, Outcome>,
  note: (text: string) => void,
): Promise<void> {
  const queue = checks.toSorted((a, b) => Number(b.slow === true) - Number(a.slow === true));
  const worker = async () => {
    for (let check = queue.shift(); check !== undefined; check = queue.shift()) {
      const outcome = appliesTo(check, fixture.way)
        ? judge(check, fixture.way, await runCheck(fixture, check))
        : ({ kind: "skipped", durationMs: 0 } as const);
      outcomes.set(check.id, outcome);
      const { kind, detail = "", durationMs } = outcome;
      if (kind === "failed") note(`FAIL ${check.id} ${check.name}\n    ${detail}`);
      else if (verbose) note(`${kind.padEnd(7)} ${check.id} (${durationMs} ms) ${detail}`);
      if (outcomes.size % 100 === 0) note(`${outcomes.size} of ${checks.length} done`);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}

/** What Stet does not do yet has to fail there: else the check would stay marked for ever. */
function judge({ missing }: Check, { target }: Way, outcome: Outcome): Outcome {
  if (missing === undefined || target !== "stet") return outcome;
  if (outcome.kind === "failed") return { ...outcome, kind: "missing", detail: missing };
  if (outcome.kind !== "ok") return outcome;
  return { ...outcome, kind: "failed", detail: "Stet does it: the check is no longer `missing`" };
}

async function runCheck(fixture: Fixture, check: Check): Promise<Outcome> {
  const startedAt = Date.now();
  const errors = fixture.mock.scriptErrors.length;
  const end = (kind: Outcome["kind"], detail?: string): Outcome => {
    const durationMs = Date.now() - startedAt;
    return detail === undefined ? { kind, durationMs } : { kind, durationMs, detail };
  };
  try {
    const context = new CheckContext(fixture);
    const running = Promise.race([check.run(context), context.left]);
    await within("the check to end", running, CHECK_DEADLINE_MS);
    return end("ok");
  } catch (error) {
    if (error instanceof NotThisWay) return end("skipped", error.message);
    const scripts = fixture.mock.scriptErrors.slice(errors, errors + 3);
    const text = error instanceof Error ? briefly(error) : String(error);
    return end("failed", [text, ...scripts.map((line) => `mock: ${line}`)].join("\n    "));
  }
}

/** Message of an error with the place in the checks it came from. */
function briefly(error: Error): string {
  const place = error.stack?.split("\n").find((line) => line.includes("/checks/"));
  return place === undefined ? error.message : `${error.message} (${place.trim()})`;
}

process.exit(await explainUsage(main));

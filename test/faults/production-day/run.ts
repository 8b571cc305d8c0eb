// `make production-day`: real sizes, slow steps and several workers, through a table of events.
import { once } from "node:events";
import { cpSync, globSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import process from "node:process";
import { requireNoLostWakeUpIn } from "#fixtures/lost-wake-ups";
import { UsageError, wholeNumber } from "#fixtures/usage-error";
import { oneOf, print, readCommand, runMain, SEED_OPTION, sumUp } from "../command.ts";
import { SeededRandom } from "../crash/seeded-random.ts";
import { findMissing } from "../failover/cluster.ts";
import { requireHarmTools } from "../failover/harm.ts";
import { EVENTS } from "./events.ts";
import { FLEET_EVENTS } from "./fleet.ts";
import { HALF_BROKEN } from "./half-broken.ts";
import { HopelessTenant } from "./hopeless.ts";
import { install, REPOSITORY } from "./install.ts";
import { isolated } from "./isolate.ts";
import { judgeComparison, judgeTimers, readSleeps } from "./leftovers.ts";
import { Part } from "./play.ts";
import { Report } from "./report.ts";
import { judgeSchedules } from "./schedules.ts";
import { PARTITIONS, Site } from "./site.ts";
import { STOPS } from "./stops.ts";
import { draftContract, signContract } from "./users.ts";

/** These come first. Their bounds are fixed, and they read or copy a store that grows all day. */
const FIRST = [...HALF_BROKEN, ...EVENTS].filter(({ name }) =>
  ["flipped-bit", "failing-reads", "replaced-hosts"].includes(name),
);
const ALL = [...new Set([...FIRST, ...EVENTS, ...FLEET_EVENTS, ...HALF_BROKEN])];
const NAMES = [...ALL, ...STOPS].map(({ name }) => name);
const namesOf = (events: readonly { name: string }[]): string =>
  events.map(({ name }) => name).join(", ");
const HELP = `Usage: node test/faults/production-day/run.ts [options]

Three nodes and their workers, each on a host of its own, get bursts of realistic calls while one
event after the other strikes. README.md beside this file explains the day and its table.

Options:
  --events A,B    of ${namesOf(EVENTS.filter(({ isPlanned }) => !isPlanned))},
                  and those that --short and the oracle leave out (default: all). The planned ones:
                  ${namesOf(EVENTS.filter(({ isPlanned }) => isPlanned))}
                  Those of a fleet of workers:
                  ${namesOf(FLEET_EVENTS)}
                  Those that break a node by halves, and need cc, tc and nft:
                  ${namesOf(HALF_BROKEN.slice(0, 5))},
                  ${namesOf(HALF_BROKEN.slice(5))}
                  Those that stop all nodes, need the same tools, and run once at the end:
                  ${namesOf(STOPS)}
  --seed N        repeats the load and the choices of a run (default: a new one)
  --short         fewer users, with the same sizes and durations; takes 4 to 5 minutes
  --minutes N     repeats the events for that long; from four rounds on, memory has to be flat
  --threads N     nodes per machine, as worker.threads (default: 1)
  --target NAME   stet, or oracle for what Restate can run (default: stet)
  --build DIR     a built checkout whose server, libraries, manual and chart are used
  --help          print this text

Exit code: 0 if all checks hold, 1 if not, 2 on wrong usage. Needs Linux and Python 3.15.
`;
const CONTRACTS = { short: 100, full: 5_000 };
const MEMORY_ROUNDS_MIN = 4;

function readOptions() {
  const values = readCommand(HELP, {
    events: { type: "string" },
    seed: SEED_OPTION,
    short: { type: "boolean", default: false },
    minutes: { type: "string", default: "0" },
    threads: { type: "string", default: "1" },
    target: { type: "string", default: "stet" },
    build: { type: "string", default: REPOSITORY },
  });
  const target = oneOf("--target", values.target, ["stet", "oracle"]);
  const threads = wholeNumber("--threads", values.threads, 1);
  const named = values.events?.split(",").map((name) => oneOf("--events", name, NAMES));
  const events = ALL.filter(({ name, isPlanned, isOfFleet, isHalfBroken }) => {
    const isExtra = isPlanned ?? isOfFleet ?? isHalfBroken;
    const canRun = target === "stet" || !isExtra;
    if (!canRun && named?.includes(name)) throw new UsageError(`The oracle cannot run ${name}`);
    return named?.includes(name) ?? (canRun && !(values.short && isExtra));
  });
  const isWhole = target === "stet" && !values.short;
  const stops = STOPS.filter(({ name }) => named?.includes(name) ?? isWhole);
  if (target === "oracle" && stops.length > 0) {
    throw new UsageError(`The oracle cannot run ${namesOf(stops)}`);
  }
  const isBreakable = stops.length > 0 || events.some(({ isHalfBroken }) => isHalfBroken);
  if (isBreakable) requireHarmTools();
  if (target === "oracle" && threads > 1) throw new UsageError("The oracle has no --threads");
  const missing = target === "oracle" ? findMissing(target) : undefined;
  if (missing !== undefined) throw new UsageError(missing);
  const seed = wholeNumber("--seed", values.seed);
  const minutes = wholeNumber("--minutes", values.minutes);
  return {
    target,
    threads,
    events,
    stops,
    isBreakable,
    seed,
    minutes,
    isShort: values.short,
    build: resolve(values.build),
  };
}

type Options = ReturnType<typeof readOptions>;

function say(text: string): void {
  print(`${process.uptime().toFixed(0).padStart(4)} s  ${text}`);
}

async function runDay(options: Options, folder: string): Promise<number> {
  const { target, threads, seed, build, isBreakable } = options;
  const installation = install(build, folder);
  say(`${target} starts; --seed ${seed} repeats this day`);
  const report = new Report();
  const day = async (): Promise<void> =>
    await playDay(
      await Site.start({ target, threads, installation, folder, isBreakable }),
      options,
      report,
    );
  const uncaught = once(process, "uncaughtException").then(([error]) => Promise.reject(error));
  await Promise.race([day(), uncaught]).catch((error: Error) =>
    report.check("the day runs to its end", 1, [String(error.stack)]),
  );
  print(`\n${report.formatTable()}\n`);
  if (report.checks.some(({ violations }) => violations.length > 0)) {
    keepLogs(folder, `.stet/production-day/${target}-${seed}`);
  }
  return sumUp(report.checks);
}

async function playDay(site: Site, options: Options, report: Report): Promise<void> {
  const { events, stops, seed, minutes, isShort } = options;
  const random = new SeededRandom(seed);
  const hasPrompts = site.sortsErrors && events.length > 0;
  const hopeless = hasPrompts ? await HopelessTenant.start() : undefined;
  const begin = (name: string): Promise<Part> => {
    const progress = (text: string) => say(`${name}: ${text}`);
    return Part.begin(name, { site, random: random.fork(), isShort, hopeless, progress });
  };
  const contracts = isShort ? CONTRACTS.short : CONTRACTS.full;
  const morning = await begin("morning");
  await morning.playBurst((bursts) => bursts.contracts(draftContract, contracts));
  await morning.playBurst((bursts, client) => {
    bursts.imports();
    hopeless?.open(client);
  });
  const sleeps = site.cleansUp ? readSleeps(site) : undefined;
  if (!isShort) await morning.playBurst((bursts) => bursts.hugeDocument());
  report.add(await morning.end());
  const timed = (await sleeps)?.sleeping;
  let rounds = 0;
  for (; rounds === 0 || (events.length > 0 && process.uptime() < minutes * 60); rounds++) {
    for (const event of events) {
      await event.prepare?.(site);
      report.add(await (await begin(event.name)).playEvent(event));
    }
  }
  if (rounds >= MEMORY_ROUNDS_MIN) report.checkMemory();
  for (const stop of stops) report.add(await (await begin(stop.name)).playStop(stop));
  const evening = await begin("evening");
  const compared = site.cleansUp && judgeComparison(site, report, seed % PARTITIONS);
  await evening.playBurst((bursts) => bursts.contracts(signContract, contracts));
  report.add(await evening.end());
  await hopeless?.judge(site, report);
  await Promise.all([
    compared,
    site.hasSchedules && judgeSchedules(site, report),
    timed && judgeTimers(site, report, timed),
  ]);
  // A call that only the watchdog has woken would have been stuck.
  for (const node of site.cluster.nodes) requireNoLostWakeUpIn(node.process.log);
}

function keepLogs(folder: string, destination: string): void {
  for (const file of globSync(["*/*.log", "logs/ledger"], { cwd: folder })) {
    cpSync(join(folder, file), join(destination, basename(file)));
  }
  print(`The logs and the ledger are in ${destination}`);
}

process.exitCode = await runMain(async () => {
  const options = readOptions();
  return await isolated((folder) => runDay(options, folder));
});

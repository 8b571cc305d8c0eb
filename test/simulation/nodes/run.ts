// `make sim`: simulated clusters, one seed after the other.
import process from "node:process";
import { parseArgs } from "node:util";

import { explainUsage, readFlags, UsageError, wholeNumber } from "../../fixtures/usage-error.ts";
import { ColdStartSimulation } from "../cold-starts/cold-start-simulation.ts";
import { FeatureSimulation } from "../features/feature-simulation.ts";
import { ObjectSimulation } from "../objects/object-simulation.ts";
import { FEATURES } from "../product/features/index.ts";
import { Pairs, seedsForAllPairs } from "../product/pairs.ts";
import { ProductSimulation } from "../product/product-simulation.ts";
import { RaftSimulation } from "../raft-simulation.ts";
import { StreamSimulation } from "../streams/stream-simulation.ts";
import { DISASTERS, type Disaster, DisasterSimulation } from "./disaster-simulation.ts";
import type { SimulationKind } from "./kinds.ts";
import { NodeSimulation } from "./node-simulation.ts";
import { RecoverySimulation } from "./recovery-simulation.ts";
import { partOf, ScheduleSimulation, SMALL_LOAD, WHOLE_LOAD } from "./schedule-simulation.ts";
import { SubscriptionSimulation } from "./subscription-simulation.ts";

const HELP = `Usage: node test/simulation/nodes/run.ts [options]

Simulates clusters under virtual time, with faults of network, disk and clock, all drawn from a
seed: the same seed is the same run. Prints each seed that fails, and how to repeat it.

Options:
  --from N       first seed (default: 1)
  --seeds N      how many seeds (default: 1000000)
  --seconds N    stop after this time; 0 for no limit (default: 0)
  --kind KIND    nodes: whole nodes with invocations; raft: bare groups; schedules: due times of
                 an hour and some weeks; disasters: restores and unsafe recoveries; recovery:
                 majorities permanently lost, and operators who recover the rest; features:
                 encryption, Kafka, events and the change feed through faults and restores;
                 backups: the same, with drills of 100 random moments; subscriptions: a Kafka that
                 changes; product (or limits, or waits): about half of all features at once, and
                 whether each call that waits has a reason; streams: drafts of steps that
                 are retried, and their readers; objects: lists and expiry through changed
                 settings, restores and resizes; cold-starts: power cuts and long stops, with one
                 or two faults present at the start (default: nodes and raft)
  --with FEATURE with --kind product: only the seeds that have this feature, such as restore
  --cover        print seeds of --kind product that combine every pair of features, and run none
  --whole        with --kind schedules: 1,000 schedules a minute for an hour, 20 a day for a year;
                 one seed unless --seeds says more; takes some minutes, and says how far it is
  --part N/M     with --whole: only the Nth of M parts, of both the hour and the year
  --threads N    with any --kind but raft and schedules: nodes per machine, which fail together or
                 one by one (default: 1)
  --once         end with the first seed that fails
  --trace        print what happens, for whole nodes
  --help         print this text

Exit code: 0 when every seed passes, 1 otherwise, 2 on wrong usage.
`;
/** With at most so many seeds each prints what it did. */
const REPORTED_SEEDS_MAX = 10;
const PRODUCT_KINDS = ["product", "limits", "waits"];
/** Simulations of whole machines. */
const MACHINE_KINDS = new Set([
  "nodes",
  "disasters",
  "recovery",
  "cold-starts",
  "features",
  "backups",
  "subscriptions",
  ...PRODUCT_KINDS,
  "streams",
  "objects",
]);
const PROGRESS_SEEDS = 100;

type Simulate = (seed: number) => Promise<{ readonly events: number }>;

process.exitCode = await explainUsage(main);

async function main(): Promise<number> {
  const { values } = readFlags(() =>
    parseArgs({
      options: {
        from: { type: "string", default: "1" },
        seeds: { type: "string" },
        seconds: { type: "string", default: "0" },
        kind: { type: "string" },
        whole: { type: "boolean", default: false },
        part: { type: "string" },
        threads: { type: "string", default: "1" },
        with: { type: "string" },
        cover: { type: "boolean", default: false },
        once: { type: "boolean", default: false },
        trace: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    }),
  );
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  if (values.cover) {
    print(seedsForAllPairs().join(", "));
    return 0;
  }
  const from = wholeNumber("--from", values.from);
  const seeds = wholeNumber("--seeds", values.seeds ?? (values.whole ? "1" : "1000000"), 1);
  const seconds = wholeNumber("--seconds", values.seconds);
  const limitMs = seconds === 0 ? Number.POSITIVE_INFINITY : seconds * 1_000;
  const pairs = new Pairs();
  const simulations = simulationsOf(values, pairs);
  const startedAtMs = performance.now();
  let passed = 0;
  let failed = 0;
  let events = 0;
  const next = values.with === undefined ? (seed: number) => seed : seedFinderOf(values.with);
  for (let count = 1, seed = next(from); count <= seeds; count++, seed = next(seed + 1)) {
    if (performance.now() - startedAtMs > limitMs || (values.once && failed > 0)) break;
    for (const [kind, simulate] of simulations) {
      try {
        const report = await simulate(seed);
        passed++;
        events += report.events;
        if (seeds <= REPORTED_SEEDS_MAX) print(JSON.stringify(report));
      } catch (error) {
        failed++;
        print(`seed ${seed}, ${kind}: ${(error as Error).message}`);
        const args = argumentsOf(values);
        print(`Again, with a trace: make sim SEED=${seed} KIND=${kind}${args}`);
      }
    }
    if (count % PROGRESS_SEEDS === 0) print(`${count} seeds, ${events} events, ${failed} failed`);
  }
  const elapsed = ((performance.now() - startedAtMs) / 1_000).toFixed(1);
  if (PRODUCT_KINDS.includes(values.kind ?? "")) print(pairs.table());
  print(`${events} events in ${elapsed} s`);
  print(`${passed} passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}

/** Returns what finds the first seed with a feature, from some seed on. */
function seedFinderOf(feature: string): (from: number) => number {
  const names = FEATURES.map(({ name }) => name);
  if (!names.includes(feature)) throw new UsageError(`--with is one of: ${names.join(", ")}`);
  return (from) => {
    let seed = from;
    while (!new ProductSimulation(seed).plan.has(feature)) seed++;
    return seed;
  };
}

/** What has to be said again beside seed and kind. */
function argumentsOf({ whole, part = "1/1", threads }: Wish): string {
  if (whole) return ` ARGS="--whole --part ${part}"`;
  return threads === "1" ? "" : ` ARGS="--threads ${threads}"`;
}

interface Wish {
  readonly kind?: string | undefined;
  readonly trace: boolean;
  readonly whole: boolean;
  readonly threads: string;
  readonly part?: string | undefined;
}

function simulationsOf(
  { kind, trace, whole, part, threads: said }: Wish,
  pairs: Pairs,
): readonly [string, Simulate][] {
  const onLine = trace ? { onLine: print } : {};
  if (!whole && part !== undefined) throw new UsageError("--part goes with --whole");
  if (whole && kind !== "schedules") throw new UsageError("--whole goes with --kind schedules");
  const threads = wholeNumber("--threads", said, 1);
  if (threads > 1 && !MACHINE_KINDS.has(kind ?? "")) {
    throw new UsageError(`--threads goes with --kind ${[...MACHINE_KINDS].join(", ")}`);
  }
  const [number, count] = readPart(part ?? "1/1");
  const load = whole ? partOf(WHOLE_LOAD, number, count) : SMALL_LOAD;
  const startedAtMs = performance.now();
  const onProgress = (text: string): void => {
    print(`${((performance.now() - startedAtMs) / 1_000).toFixed(0)} s, ${text}`);
  };
  const options = whole ? { ...onLine, onProgress } : onLine;
  const paired = { ...onLine, threads };
  const product: Simulate = (seed) => {
    const simulation = new ProductSimulation(seed, paired);
    pairs.add(simulation.plan);
    return simulation.run();
  };
  const kinds: Record<SimulationKind, Simulate> = {
    nodes: (seed) => new NodeSimulation(seed, paired).run(),
    raft: (seed) => new RaftSimulation(seed).run(),
    disasters: (seed) => new DisasterSimulation(seed, disasterOf(seed), paired).run(),
    recovery: (seed) => new RecoverySimulation(seed, paired).run(),
    "cold-starts": (seed) => new ColdStartSimulation(seed, paired).run(),
    features: (seed) => new FeatureSimulation(seed, paired).run(),
    backups: (seed) => new FeatureSimulation(seed, { ...paired, drills: 100 }).run(),
    subscriptions: (seed) => new SubscriptionSimulation(seed, paired).run(),
    product,
    streams: (seed) => new StreamSimulation(seed, paired).run(),
    objects: (seed) => new ObjectSimulation(seed, paired).run(),
    schedules: (seed) => new ScheduleSimulation(seed + number - 1, load, options).run(),
  };
  const all = Object.entries({ ...kinds, limits: product, waits: product });
  const chosen = all.filter(([name]) => (kind ?? "nodes raft").split(" ").includes(name));
  if (chosen.length === 0) {
    const names = all.map(([name]) => name);
    const known = `${names.slice(0, -1).join(", ")} or ${names.at(-1)}`;
    throw new UsageError(`--kind is ${known}, not "${kind}"`);
  }
  return chosen;
}

/** They take turns, so that a number is enough to repeat a run. */
function disasterOf(seed: number): Disaster {
  return DISASTERS[seed % DISASTERS.length] as Disaster;
}

/** Each part has faults of its own. */
function readPart(text: string): readonly [number: number, count: number] {
  const [, number = 0, count = 0] = (/^(\d+)\/(\d+)$/.exec(text) ?? []).map(Number);
  if (number < 1 || number > count || count > WHOLE_LOAD.minutes) {
    throw new UsageError(`--part is such as 2/4, at most of ${WHOLE_LOAD.minutes}, not "${text}"`);
  }
  return [number, count];
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

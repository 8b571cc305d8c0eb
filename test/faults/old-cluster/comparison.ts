/** The first part: an aged cluster and an empty one get the same calls and the same events. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { directoryBytes, residentBytes } from "../../bench/process-usage.ts";
import { align } from "../../bench/report.ts";
import { print } from "../command.ts";
import type { Checks } from "../crash/checks.ts";
import { Harness, poll } from "../harness.ts";
import { AGED_SETTINGS, age, type Sizes, truncateLogs } from "./aging.ts";
import { nextCall } from "./callers.ts";
import { backUpAndRestore, joinNode, killAndStart, openConsole, type Subject } from "./events.ts";
import { type Figures, judgeFigures } from "./figures.ts";
import { findUnequalReplicas, findWrongAnswers, findWrongCounts } from "./proofs.ts";
import { forEachNumber, MIB, NODE_COUNT, Site } from "./site.ts";

/** The steps run in this order. The console's index would add to the cost of the first two. */
export const STEPS = ["rest", "calls", "kill", "console", "backup", "join"] as const;
export type Step = (typeof STEPS)[number];

export interface ComparisonOptions {
  readonly sizes: Sizes;
  readonly steps: readonly Step[];
  readonly restSeconds: number;
  /** Each cluster gets so many measured calls, after half as many that warm it up. */
  readonly callCount: number;
}

interface Measured extends Subject {
  readonly figures: Figures;
}

const EVENTS = {
  kill: killAndStart,
  console: openConsole,
  backup: backUpAndRestore,
  join: joinNode,
} as const;
const CALL_ROUNDS = 6;
const CALL_CONCURRENCY = 16;
/** The stores write what a round has changed within this time. */
const FLUSH_MS = 1_000;
const QUIET = { windowMs: 5_000, coreShare: 0.15 } as const;

export async function runComparison(options: ComparisonOptions, checks: Checks): Promise<void> {
  const { sizes, steps } = options;
  await using harness = new Harness("old-cluster");
  const startMs = performance.now();
  const say = (line: string) =>
    print(`  ${((performance.now() - startMs) / 1_000).toFixed(0).padStart(4)} s  ${line}`);
  const start = async (name: string): Promise<Measured> => {
    const bucket = pathToFileURL(join(harness.folder, name)).href;
    const backups = { BACKUP__DESTINATION: bucket, BACKUP__INTERVAL: "0s" };
    const site = await Site.start({ ...AGED_SETTINGS, ...backups });
    harness.onClose(() => site.cluster.dispose());
    const check = (property: string, problems: readonly string[]) => {
      checks.check(property, problems.length === 0, () => `${name}: ${problems.slice(0, 5)}`);
    };
    return { site, sizes, copies: [], bucket, check, figures: {} };
  };
  print(`aged cluster: ${Object.entries(sizes).map(([name, count]) => ` ${count} ${name}`)}`);
  const young = await start("aged");
  const aged = { ...young, copies: await age(young.site, sizes, say) };
  say("calling copies, and comparing the replicas");
  aged.check("copies answer calls", await findWrongAnswers(aged.site, sizes, aged.copies));
  aged.check("the aged replicas are equal", await findUnequalReplicas(aged.site.cluster));
  say("starting the empty cluster");
  const empty = await start("empty");
  // Both clusters begin with new processes and used log files, so that only their data differs.
  await truncateLogs(empty.site);
  const both = [empty, aged];
  for (const { site } of both) {
    await site.cluster.stop();
    await site.startNodes();
  }
  for (const { site, figures } of both) {
    await waitUntilQuiet(site);
    const sum = site.cluster.nodes.reduce((bytes, { process }) => {
      return bytes + directoryBytes(join(process.dataFolder, "db"));
    }, 0);
    figures.store = sum / NODE_COUNT / MIB;
  }
  try {
    for (const step of STEPS.filter((each) => steps.includes(each))) {
      say(`step "${step}"`);
      if (step === "rest") await rest(both, options.restSeconds, say);
      else if (step === "calls") await call(both, options.callCount);
      else for (const each of both) Object.assign(each.figures, await EVENTS[step](each));
      if (step !== "console") continue;
      aged.check("SQL counts the copies", await findWrongCounts(aged.site.adminUrl(), sizes));
    }
  } finally {
    report(empty.figures, aged.figures, checks);
  }
}

/** Waits for the compactions that follow the copying. A cluster that stays busy is measured so. */
async function waitUntilQuiet(site: Site): Promise<void> {
  await poll(async () => {
    const startCpuMs = site.cpuMs;
    await sleep(QUIET.windowMs);
    return site.cpuMs - startCpuMs > QUIET.windowMs * QUIET.coreShare && "busy";
  });
}

/** Both clusters rest at the same time. A call each second keeps their partitions changing. */
async function rest(both: readonly Measured[], seconds: number, say: (line: string) => void) {
  const startMs = performance.now();
  const resting = both.map(async ({ site, sizes, figures }, index) => {
    const startCpuMs = site.cpuMs;
    for (let second = 1; second <= seconds; second++) {
      await site.call(nextCall(sizes));
      await sleep(Math.max(0, startMs + second * 1_000 - performance.now()));
      if (index === 0 && second % 60 === 0) say(`rested ${second} of ${seconds} s`);
    }
    const share = (site.cpuMs - startCpuMs) / (performance.now() - startMs);
    figures.restCpu = (share * 100) / NODE_COUNT;
    figures.restMemory = Math.max(...site.pids.map(residentBytes)) / MIB;
  });
  await Promise.all(resting);
}

/** The clusters take turns, so that other work on the machine slows both alike. */
async function call(both: readonly Measured[], count: number): Promise<void> {
  const perRound = Math.ceil(count / CALL_ROUNDS);
  for (let round = -CALL_ROUNDS / 2; round < CALL_ROUNDS; round++) {
    for (const { site, sizes, figures } of round % 2 === 0 ? both : both.toReversed()) {
      const startCpuMs = site.cpuMs;
      await forEachNumber(perRound, CALL_CONCURRENCY, () => site.call(nextCall(sizes)));
      await sleep(FLUSH_MS);
      if (round < 0) continue;
      const micros = ((site.cpuMs - startCpuMs) * 1_000) / (perRound * CALL_ROUNDS);
      figures.callCpu = (figures.callCpu ?? 0) + micros;
    }
  }
}

function report(ofEmpty: Figures, ofAged: Figures, checks: Checks): void {
  const show = (value: number) => value.toFixed(value < 100 ? 1 : 0);
  const rows = [["", "empty", "aged", "at most"]];
  for (const { label, empty, aged, max, holds } of judgeFigures(ofEmpty, ofAged)) {
    rows.push([label, show(empty), show(aged), max === undefined ? "" : show(max)]);
    if (max === undefined && holds) continue;
    checks.check(label, holds, () => `${show(aged)} beside ${show(empty)} in the empty cluster`);
  }
  print(align(rows));
}

/** In these events workers come, go, fall sick and crash. The ledger tells who got the calls. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { poll } from "../harness.ts";
import { type Aftermath, busiest, type DayEvent, type Scene } from "./events.ts";
import { readHealth } from "./health.ts";
import { insist, type Site } from "./site.ts";
import { DEPLOYMENTS, type Deployment, FLEETS, hasLongSteps, type Worker } from "./workers.ts";

/** These get a sick worker and a crashing call. */
const FAILING = Object.values(FLEETS);
/** These are rolled and scaled. The last two also have the day's mixed bursts. */
const CHANGING = [...FAILING, DEPLOYMENTS.balanced, DEPLOYMENTS.pythonDialled];
const FLEET_SIZE = 3;
const ADMIN = ["--admin", "http://stet:9070"];

/** The nodes get this long to open their connections before anything changes. */
const WARM_UP_MS = 5_000;
/** A share is counted over this time, in which a deployment gets about 75 calls. */
const WINDOW_MS = 15_000;
const SHARED_MS_MAX = 60_000;
/** An update waits this long before it replaces the next worker, as with `minReadySeconds`. */
const ROLL_PAUSE_MS = 3_000;
/** The nodes get the first time to notice a sick worker. Its calls are counted in the second. */
const [NOTICE_MS, SICK_MS] = [10_000, 30_000];
/** Health names a call after its fifth loss. Its random waits add up to at most 98 s by then. */
const NAMED_MS_MAX = 240_000;
const INNOCENT_MS_MAX = 900_000;
const PAUSING_MS_MAX = 90_000;
/** A command says this of each call that has ended since it was listed. */
const HAS_ENDED = /^inv_\w+: .* is (?:not running|completed), cannot be/;

/** Each finding is a sentence on something that is wrong. */
type Findings = readonly string[];

export const FLEET_EVENTS: readonly DayEvent[] = [
  {
    name: "rolling-update",
    isOfFleet: true,
    prepare: startFleets,
    async strike(scene) {
      const { site, bursts } = scene;
      const stop = bursts.steady(CHANGING, "jobOnce");
      await sleep(WARM_UP_MS);
      const roll = async (deployment: Deployment): Promise<Findings> => {
        const removals: Promise<Findings>[] = [];
        for (const old of latest(site, deployment)) {
          await startLongJobs(scene, deployment);
          await site.replicate(old);
          removals.push(remove(scene, old));
          await sleep(ROLL_PAUSE_MS);
        }
        return await gather([whenShared(scene, deployment), ...removals]);
      };
      return aftermathOf("all workers are replaced, one by one", CHANGING.map(roll), stop);
    },
  },
  {
    name: "scaled-workers",
    isOfFleet: true,
    prepare: startFleets,
    async strike(scene) {
      const { site, bursts } = scene;
      const stop = bursts.steady(CHANGING, "jobOnce");
      await sleep(WARM_UP_MS);
      const scale = async (deployment: Deployment): Promise<Findings> => {
        await site.replicate(latest(site, deployment)[0] as Worker);
        const unshared = await whenShared(scene, deployment);
        await startLongJobs(scene, deployment);
        return [...unshared, ...(await remove(scene, busiest(site, latest(site, deployment))))];
      };
      return aftermathOf("a worker is added, and the busiest removed", CHANGING.map(scale), stop);
    },
  },
  {
    name: "sick-worker",
    isOfFleet: true,
    prepare: startFleets,
    async strike(scene) {
      const { site, bursts } = scene;
      const stop = bursts.steady(FAILING, "job");
      await sleep(WARM_UP_MS);
      const sick = FAILING.map((deployment) => busiest(site, latest(site, deployment)));
      const summary = `the handlers of ${sick.map(({ name }) => name).join(", ")} throw`;
      const checks = sick.map((worker) => sicken(scene, worker));
      return aftermathOf(summary, checks, stop);
    },
  },
  {
    name: "crashing-call",
    isOfFleet: true,
    prepare: startFleets,
    async strike(scene) {
      const { site, bursts, expect } = scene;
      const stop = bursts.steady(FAILING, "job");
      await Promise.all([bursts.jobs(FAILING, 40, "job"), sleep(WARM_UP_MS)]);
      const deployments = await Promise.all(FAILING.map((each) => site.idOf(each)));
      expect({ effects: new RegExp(`deployment (?:${deployments.join("|")}): `) });
      const stopKubelet = restartAfterCrashes(
        site,
        FAILING.flatMap((each) => latest(site, each)),
      );
      const crashers = await Promise.all(FAILING.map((each) => bursts.crasher(each)));
      const judge = async (): Promise<Findings> => {
        const startMs = Date.now();
        const findings = await killCrashers(scene, crashers);
        stop();
        return [...findings, ...(await whenInnocentEnd(scene, startMs)), ...(await stopKubelet())];
      };
      return aftermathOf("one call in each fleet crashes its worker", [judge()], stop);
    },
  },
  {
    name: "paused-calls",
    isOfFleet: true,
    async prepare(site) {
      await startFleets(site);
      // Where all hosts share two busy cores, a query process starts later than the jobs end.
      for (const { addresses } of site.cluster.nodes)
        await insist(() => site.listPaused("%", addresses.admin));
    },
    async strike(scene) {
      const stop = scene.bursts.steady(CHANGING, "jobOnce");
      const checks = CHANGING.map((deployment) => pauseAndResume(scene, deployment));
      return aftermathOf("an operator pauses all jobs, and resumes them", checks, stop);
    },
  },
];

/** The event goes on beside the day's second burst. Its users stop when all checks have ended. */
function aftermathOf(summary: string, checks: Promise<Findings>[], stop: () => void): Aftermath {
  const findings = gather(checks).finally(stop);
  return { summary, repair: () => findings, finish: () => findings };
}

async function gather(checks: readonly Promise<Findings>[]): Promise<Findings> {
  return (await Promise.all(checks)).flat();
}

function latest(site: Site, deployment: Deployment): readonly Worker[] {
  return site.workersOf(deployment, site.versionOf(deployment));
}

async function startFleets(site: Site): Promise<void> {
  for (const fleet of FAILING.filter((each) => site.versionOf(each) === 0)) {
    const [first] = await site.deploy(fleet);
    for (let size = 1; size < FLEET_SIZE; size++) await site.replicate(first as Worker);
  }
}

/** The ledger is told of no crash, so no step may repeat. */
async function pauseAndResume({ site, bursts }: Scene, deployment: Deployment): Promise<Findings> {
  const handler = `${deployment.prefix}Shop/jobOnce`;
  const findings: string[] = [];
  const operate = async (verb: string): Promise<void> => {
    const { isOk, stderr } = await site.stet("invocations", verb, handler, "--yes");
    const lines = isOk ? [] : stderr.trim().split("\n");
    findings.push(...lines.filter((line) => !HAS_ENDED.test(line)));
  };
  const pause = async () => {
    await operate("pause");
    return (await site.listPaused(handler)).length === 0 && `no call of ${handler} is paused`;
  };
  await bursts.jobs([deployment], 40, "jobOnce");
  const none = await poll(pause, { pauseMs: 2_000, timeoutMs: PAUSING_MS_MAX });
  await operate("resume");
  return none === false ? findings : [none, ...findings];
}

/** Their steps just fit into the deployment's shutdown timeout, whose default is 20 s. */
function startLongJobs({ bursts }: Scene, deployment: Deployment): Promise<void> {
  return bursts.jobs([deployment], hasLongSteps(deployment) ? 40 : 15, "jobOnce");
}

/** Deletes a worker in mid-step. The ledger is told of no crash, so no step may repeat. */
async function remove({ site, note }: Scene, worker: Worker): Promise<Findings> {
  const { name } = worker;
  const { length } = site.ledger.running().filter((run) => run.worker === name);
  const startMs = Date.now();
  const hasLeft = await worker.terminate();
  note(`${name} had ${length} steps at its SIGTERM, and is gone after ${secondsSince(startMs)}`);
  return [
    ...(length > 0 ? [] : [`${name} ran no step at its SIGTERM`]),
    ...(hasLeft ? [] : [`${name} has not ended within its grace period`]),
  ];
}

/** Counts the jobs that each worker has begun or has thrown at, in the last `ms`. */
function countCalls(site: Site, workers: readonly Worker[], ms: number) {
  const runs = site.ledger.since(Date.now() - ms);
  const begun = runs.filter(({ step }) => step === "prepare" || step === "connect");
  const counts = workers.map(({ name }) => begun.filter(({ worker }) => worker === name).length);
  const share = counts.reduce((sum, count) => sum + count, 0) / workers.length;
  const text = workers.map(({ name }, index) => `${name} ${counts[index]}`).join(", ");
  return { counts, share, text };
}

/** Within a minute from now, each worker has to get half of its share. */
async function whenShared({ site, note }: Scene, deployment: Deployment): Promise<Findings> {
  const startMs = Date.now();
  await sleep(WINDOW_MS);
  const find = (): string | false => {
    const { counts, share, text } = countCalls(site, latest(site, deployment), WINDOW_MS);
    if (share === 0 || Math.min(...counts) < share / 2) {
      return `after a minute, a worker has less than half of its share: ${text}`;
    }
    note(`the calls are shared after ${secondsSince(startMs)}: ${text}`);
    return false;
  };
  const problem = await poll(find, {
    pauseMs: 5_000,
    timeoutMs: SHARED_MS_MAX - WINDOW_MS - 5_000,
  });
  return problem === false ? [] : [problem];
}

/** A sick worker has to get under a quarter of its share, and half of it again once it is well. */
async function sicken(scene: Scene, worker: Worker): Promise<Findings> {
  const { site, note } = scene;
  const { deployment } = worker.options;
  const others = latest(site, deployment).filter((each) => each !== worker);
  const mark = join(site.logs, `ledger.sick.${worker.name}`);
  writeFileSync(mark, "");
  await sleep(NOTICE_MS + SICK_MS);
  const { counts, share, text } = countCalls(site, [worker, ...others], SICK_MS);
  note(`while the first is sick, the calls go to ${text}`);
  const isSpared = (counts[0] as number) < share / 4;
  const id = await site.idOf(deployment);
  const { stdout, stderr } = await site.stet("deployments", "describe", id, ...ADMIN);
  const sickLines = stdout.split("\n").filter((line) => /\bsick\b/.test(line));
  const isShown = sickLines.length > 0 && sickLines.every((line) => line.includes(worker.name));
  rmSync(mark);
  return [
    ...(isSpared ? [] : [`a sick worker gets a quarter of its share or more: ${text}`]),
    ...(isShown
      ? []
      : [`"deployments describe" does not show ${worker.name} alone as sick:\n${stdout}${stderr}`]),
    ...(await whenShared(scene, deployment)),
  ];
}

/**
 * Restarts the handlers whenever they end, until the returned function is called. The ledger is
 * told of a crash only if the crashing step ran in that process.
 */
function restartAfterCrashes(site: Site, workers: readonly Worker[]): () => Promise<Findings> {
  const { ledger } = site;
  let isOver = false;
  const watch = async (worker: Worker): Promise<Findings> => {
    const findings: string[] = [];
    for (let upMs = Date.now(); !isOver || worker.hasEnded; await sleep(100)) {
      if (!worker.hasEnded) continue;
      const runs = ledger.since(upMs);
      const cause = runs.find((run) => run.worker === worker.name && run.step === "unpack");
      await worker.withdraw();
      upMs = Date.now();
      if (cause === undefined) findings.push(`${worker.name} has ended by itself`);
      else ledger.crashes.push({ process: worker.name, downMs: cause.startMs, upMs });
      await worker.startHandlers();
    }
    return findings;
  };
  const findings = gather(workers.map(watch));
  return async () => {
    // A crashing step that has just begun needs half a second.
    await sleep(1_000);
    isOver = true;
    return await findings;
  };
}

/** Health has to name each of these calls, which the operator then kills. Stet may pause none. */
async function killCrashers(
  { site, note }: Scene,
  crashers: readonly { readonly call: string; readonly id: string }[],
): Promise<Findings> {
  const startMs = Date.now();
  const crashesOf = (call: string): number => site.ledger.runsOf(call).length;
  const left = new Set(crashers);
  const findings: string[] = [];
  const killNamed = async (): Promise<string | false> => {
    const said = (await readHealth(site)).join("; ");
    for (const crasher of [...left].filter(({ id }) => said.includes(id))) {
      const { call, id } = crasher;
      note(`health names ${call} after ${secondsSince(startMs)} and ${crashesOf(call)} crashes`);
      if ((await site.listPaused()).includes(id)) findings.push(`Stet has paused ${call}`);
      await site.operate(`invocations kill ${id}`);
      left.delete(crasher);
    }
    return left.size > 0 && said;
  };
  const said = await poll(killNamed, { pauseMs: 3_000, timeoutMs: NAMED_MS_MAX });
  for (const { call, id } of left) {
    findings.push(`health does not name ${call}, ${id}, after ${crashesOf(call)} crashes: ${said}`);
    await site.operate(`invocations kill ${id}`);
  }
  return findings;
}

/** Suspects wait for minutes, so the day's silence would count them as stuck. */
async function whenInnocentEnd({ site, bursts, note }: Scene, startMs: number): Promise<Findings> {
  const findOpen = (): string | false => {
    const open = bursts.openAt(FAILING);
    return open.length > 0 && `after a quarter of an hour, these still wait: ${open.join(", ")}`;
  };
  const late = await poll(findOpen, { timeoutMs: startMs + INNOCENT_MS_MAX - Date.now() });
  if (late === false) note(`all other calls have ended after ${secondsSince(startMs)}`);
  const paused = (await site.listPaused()).map((id) => `${id} is paused, and has crashed nothing`);
  return late === false ? paused : [late, ...paused];
}

function secondsSince(ms: number): string {
  return `${Math.round((Date.now() - ms) / 1_000)} s`;
}

// `make soak`: three nodes under mixed ordinary load for half an hour, with everything at once that
// the scenarios try one by one.
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { startDelayProxy } from "#fixtures/delay-proxy";
import { nodePids } from "#fixtures/machine-nodes";
import type { NodeProcess } from "#fixtures/node-process";
import { wholeNumber } from "#fixtures/usage-error";
import { residentBytes } from "../../bench/process-usage.ts";
import { print, readCommand, runMain, sumUp } from "../command.ts";
import { Stage } from "../ordinary/stage.ts";
import { Load } from "./load.ts";
import type { Pulse } from "./prober.ts";

const HELP = `Usage: node test/faults/soak/run.ts [options]

Three nodes with values from 1 kB to 30 MB, thousands of waiting handlers, a deployment 40 ms away,
clients that give up, and a rolling restart. Small calls beside it are measured all the time.

Options:
  --minutes N   how long, from 2 on, to compare memory (default: 30)
  --waiting N   handlers that wait from the start to the end (default: 5000)
  --threads N   nodes per machine, as worker.threads (default: 1)
  --help        print this text

Exit code: 0 when nothing was lost, small calls took less than ten times what they take on quiet
nodes (99th percentile, restarts aside), and memory did not grow; 1 otherwise, 2 on wrong usage.
`;

const LOGS = ".stet/soak";
const PROBER = fileURLToPath(new URL("./prober.ts", import.meta.url));
const QUIET_MS = 15_000;
const FAR_ONE_WAY_MS = 20;
/** Small calls may take that many times longer than on quiet nodes. */
const SLOWER_MAX = 10;
/** Memory at the end against that after the restarts, noise included. */
const GROWTH_MAX = 1.25;
const MEGABYTE = 1_000_000;

interface Minute {
  readonly pulse: Pulse;
  readonly megabytes: number;
}

async function main(): Promise<number> {
  const values = readCommand(HELP, {
    minutes: { type: "string", default: "30" },
    waiting: { type: "string", default: "5000" },
    threads: { type: "string", default: "1" },
  });
  const stage = new Stage("stet", false);
  try {
    const minutes = wholeNumber("--minutes", values.minutes, 2);
    const waiting = wholeNumber("--waiting", values.waiting);
    const threads = wholeNumber("--threads", values.threads, 1);
    await soak(stage, { minutes, waiting, threads });
  } finally {
    await stage.dispose();
  }
  for (const { what, isHeld, detail } of stage.checks) {
    print(`${isHeld ? "yes" : "NO "} ${what}${detail === "" ? "" : `: ${detail}`}`);
  }
  return sumUp(stage.checks.map(({ isHeld }) => isHeld));
}

interface SoakOptions {
  readonly minutes: number;
  readonly waiting: number;
  readonly threads: number;
}

async function soak(stage: Stage, { minutes, waiting, threads }: SoakOptions): Promise<void> {
  const nodes = await stage.cluster(3, { WORKER__THREADS: `${threads}` });
  stage.onClose(() => keepLogs(nodes));
  await register(stage, nodes);
  const ingresses = nodes.map(({ ingress }) => ingress);
  const prober = fork(PROBER, ingresses);
  stage.onClose(() => prober.kill("SIGKILL"));
  await sleep(QUIET_MS / 3);
  await pulseOf(prober);
  await sleep(QUIET_MS);
  const quiet = await pulseOf(prober);
  print(`quiet: ${describe(quiet)}`);

  const load = new Load(ingresses);
  const startedMs = performance.now();
  await load.startWaiting(waiting);
  print(`${waiting} handlers wait, after ${Math.round((performance.now() - startedMs) / 1_000)} s`);
  load.start();
  await restartAll(nodes);
  print(`restarted: ${describe(await pulseOf(prober))}`);

  const seen: Minute[] = [];
  for (let minute = 1; minute <= minutes; minute++) {
    await sleep(60_000);
    const bytes = nodes.flatMap(nodePids).reduce((sum, pid) => sum + residentBytes(pid), 0);
    seen.push({ pulse: await pulseOf(prober), megabytes: Math.round(bytes / MEGABYTE) });
    const { pulse, megabytes } = seen.at(-1) as Minute;
    print(`minute ${minute}: ${describe(pulse)}; ${megabytes} MB; ${JSON.stringify(load.counts)}`);
  }
  const told = await load.wake(waiting);
  const wrong = await load.finish();
  stage.check("every waiting handler was told and went on", told === waiting, `${told}`);
  stage.check("every counter is what was added", wrong.length === 0, wrong);
  stage.check("no call failed", load.errors.length === 0, load.errors.slice(0, 5));
  judge(stage, quiet, seen);
  print(`repeated on another node: ${JSON.stringify(Object.fromEntries(load.repeats))}`);
}

/** Puts the logs where they survive. */
function keepLogs(nodes: readonly NodeProcess[]): void {
  mkdirSync(LOGS, { recursive: true });
  for (const { name, log } of nodes) writeFileSync(join(LOGS, `${name}.log`), log);
  print(`logs of the nodes: ${LOGS}`);
}

async function register(stage: Stage, nodes: readonly NodeProcess[]): Promise<void> {
  const first = nodes[0] as NodeProcess;
  await stage.register(first, await stage.handlers());
  // Small calls get their own deployment, so that handlers of 30 MB cannot delay them.
  await stage.register(first, await stage.handlers("Small"));
  const targetPort = Number(new URL(await stage.handlers("Far")).port);
  const path = await startDelayProxy({ targetPort, oneWayMs: FAR_ONE_WAY_MS });
  stage.onClose(() => path.stop());
  await stage.register(first, `http://127.0.0.1:${path.port}`);
}

/** Restarts one node after the other, as a rolling upgrade does. */
async function restartAll(nodes: readonly NodeProcess[]): Promise<void> {
  for (const node of nodes) {
    await node.end("SIGTERM");
    node.spawn();
    await node.whenReady();
    await sleep(5_000);
  }
}

function judge(stage: Stage, quiet: Pulse, seen: readonly Minute[]): void {
  const errors = seen.flatMap(({ pulse }) => pulse.errors);
  stage.check("no small call failed", errors.length === 0, errors.slice(0, 5));
  const p99 = median(seen.map(({ pulse }) => pulse.p99));
  const ratio = p99 / quiet.p99;
  const text = `${ratio.toFixed(1)} times: ${p99.toFixed(0)} ms against ${quiet.p99.toFixed(0)}`;
  stage.check(`small calls take less than ${SLOWER_MAX} times as long`, ratio < SLOWER_MAX, text);
  const quarter = Math.max(1, Math.floor(seen.length / 4));
  const before = median(seen.slice(quarter, 2 * quarter + 1).map(({ megabytes }) => megabytes));
  const after = median(seen.slice(-quarter).map(({ megabytes }) => megabytes));
  stage.check("memory is flat", after < before * GROWTH_MAX, `${before} MB, then ${after} MB`);
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? 0;
}

async function pulseOf(prober: ChildProcess): Promise<Pulse> {
  const answer = once(prober, "message");
  prober.send("pulse");
  return ((await answer) as [Pulse])[0];
}

function describe({ count, p50, p99, max, errors }: Pulse): string {
  const [a, b, c] = [p50, p99, max].map((ms) => ms.toFixed(0));
  return `${count} small calls, p50 ${a} ms, p99 ${b} ms, max ${c} ms, ${errors.length} failed`;
}

process.exitCode = await runMain(main);

/** Steps and checks that the scenarios of long journals share. */
import type { Protocol } from "#fixtures/long-journals/deployment";
import { LongJournals } from "#fixtures/long-journals/long-journals";
import type { JournalPlan } from "#fixtures/long-journals/services";
import type { NodeProcess } from "#fixtures/node-process";
import { peakBytes, residentBytes } from "../../bench/process-usage.ts";
import type { Stage } from "./stage.ts";

export const MB = 1_000_000;
export const SIX_MB: JournalPlan = { steps: 60, stepBytes: 100_000 };
export const SMALL_LIMIT = { WORKER__INVOKER__MEMORY_LIMIT: "64 MiB" };
export const SLOW_READS = { bytesPerSecond: 10 * MB };
const GROWTH_BYTES_MAX = 300 * MB;

/** Returns a journal beyond the 128 MiB that a transport queues for a stream; 5 MB if short. */
export function oversizePlan({ isShort }: Stage): JournalPlan {
  return isShort ? { steps: 21, stepBytes: 250_000 } : { steps: 150, stepBytes: MB };
}

/** Starts and registers the deployment, which ends with the scenario. */
export async function deployLongJournals(stage: Stage, node: NodeProcess, protocol?: Protocol) {
  const journals = new LongJournals(node);
  stage.onClose(() => journals.stop());
  await journals.deploy(protocol);
  return journals;
}

/** Checks that invocations end with their whole journals, and that no step has run twice. */
export async function checkResults(
  stage: Stage,
  journals: LongJournals,
  { what, ids, plan }: { what: string; ids: readonly string[]; plan: JournalPlan },
): Promise<void> {
  const wrong = await journals.wrongResults(ids, plan);
  stage.check(`${what}: all steps come back intact`, wrong.length === 0, wrong.slice(0, 3));
  const { repeatedSteps } = await journals.report();
  stage.check(`${what}: no step runs twice`, repeatedSteps === 0, repeatedSteps);
}

/** Checks the peak of a node's memory since its last start. */
export function checkGrowth(stage: Stage, what: string, node: NodeProcess, fromBytes: number) {
  const growth = peakBytes(node.pid) - fromBytes;
  const says = `${what}: the node grows by less than ${GROWTH_BYTES_MAX / MB} MB`;
  stage.check(says, growth < GROWTH_BYTES_MAX, growth);
  stage.note(`${what}: growth from ${Math.round(fromBytes / MB)} MB`, growth / MB, "MB");
}

/** Restarts a node, so that its peak leaves out the recording. Returns its resident bytes. */
export async function restart(node: NodeProcess, signal?: NodeJS.Signals): Promise<number> {
  await node.end(signal);
  node.spawn();
  await node.whenReady();
  return residentBytes(node.pid);
}

/**
 * Kills a node under 100 running journals of 6 MB, starts it again, and checks their results. The
 * deployment reads the replays slowly.
 */
export async function crashUnderJournals(stage: Stage, node: NodeProcess): Promise<void> {
  const journals = await deployLongJournals(stage, node);
  const ids = await journals.record("running", stage.isShort ? 10 : 100, SIX_MB);
  stage.note("peak while recording", peakBytes(node.pid) / MB, "MB");
  await journals.setPace(SLOW_READS);
  await restart(node, "SIGKILL");
  stage.note("peak until the node is ready again", peakBytes(node.pid) / MB, "MB");
  // No handler ends before all are replayed, as if they had hours of work left.
  await journals.until(({ openCount }) => openCount >= ids.length || !node.isRunning);
  await journals.wake();
  await checkResults(stage, journals, { what: "after kill -9", ids, plan: SIX_MB });
}

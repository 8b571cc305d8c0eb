/** Waits until draining nodes are empty, and says what they still hold. */
import { escapeLine } from "#base/display-text";
import type { ListedNodeReply } from "#cluster";
import type { NodeSteps, RunningStep, RunningStepsReply } from "#core/api-types/running-steps";
import type { CommandRun } from "../command.ts";
import { formatNodesWithNames } from "./node-names.ts";
import type { ExitCode, OperatorError } from "./operator-error.ts";
import { formatRoundedDuration } from "./operator-values.ts";

const POLL_MS = 500;
/** The command lists the steps at most this often, and at least once a minute. */
const STEPS_MS = { min: 5_000, max: 60_000 } as const;

type DrainRun = CommandRun<{ readonly timeout: string }>;
type DrainingNode = ListedNodeReply &
  Omit<NodeSteps, "nodeId"> & {
    /** Says what the operator has to do before the node's vote can move. */
    readonly advice?: string | undefined;
  };

export async function awaitDrain(
  run: DrainRun,
  ids: readonly number[],
  timeoutMs: number,
): Promise<ExitCode> {
  const { options, environment, terminal } = run;
  const endMs = environment.monotonicMs() + timeoutMs;
  let [said, named, namedAtMs] = ["", "", Number.NEGATIVE_INFINITY];
  for (;;) {
    const left = await readNodes(run, ids);
    if (left.every(isEmpty)) {
      const { weakness } = await run.cluster.call("config.get");
      if (weakness !== undefined) terminal.note(`Note: ${weakness}`);
      run.report({ nodes: ids, isEmpty: true }, `${formatNodesWithNames(left, ids)}: empty`);
      return 0;
    }
    const nowMs = environment.monotonicMs();
    const progress = left.map(describeProgress).join("; ");
    const steps = left.flatMap((node) => node.steps);
    const names = JSON.stringify(steps.map(({ invocationId, step }) => [invocationId, step]));
    if (steps.length > 0 && nowMs - namedAtMs >= STEPS_MS[names === named ? "max" : "min"]) {
      terminal.note([progress, ...steps.map(describeStep)].join("\n"));
      [named, namedAtMs] = [names, nowMs];
    } else if (progress !== said) terminal.note(progress);
    said = progress;
    if (nowMs >= endMs) {
      const text = `Not empty after ${options.timeout}: ${progress}. Draining continues`;
      const lines = [text, ...steps.map((step) => `  ${describeStep(step)}`)];
      run.report({ nodes: ids, isEmpty: false, left }, lines.join("\n"));
      return 1;
    }
    await environment.pause(POLL_MS);
  }
}

/** Reads the attempts last, since a node takes more of them for as long as it leads. */
async function readNodes({ cluster }: DrainRun, ids: readonly number[]): Promise<DrainingNode[]> {
  const { nodes } = await cluster.call("nodes.list");
  const reply = await cluster
    .call<RunningStepsReply>("nodes.steps")
    .catch((error: OperatorError) => {
      // A version before 0.6.0 carries no attempts, and neither do the other nodes of its cluster.
      if (error.code !== "NOT_SUPPORTED") throw error;
    });
  const advice = adviseOnVotes(nodes);
  return nodes
    .filter(({ nodeId }) => ids.includes(nodeId))
    .map((node) => {
      const { attempts = 0, steps = [] } =
        reply?.nodes.find(({ nodeId }) => nodeId === node.nodeId) ?? {};
      return { ...node, attempts, steps, ...(node.isVoteNeeded && { advice }) };
    });
}

function adviseOnVotes(nodes: readonly ListedNodeReply[]): string | undefined {
  const staying = nodes.filter(({ workerState }) => workerState === "active");
  if (!staying.some(({ roles }) => roles.includes("metadata-server"))) {
    return "Give another node the role metadata-server";
  }
  const downIds = nodes.filter(blocksVotes).map(({ nodeId }) => nodeId);
  if (downIds.length === 0) return undefined;
  return `Start or remove ${formatNodesWithNames(nodes, downIds)}`;
}

/** A drained node may be stopped for good, so votes only wait for it while it has one. */
function blocksVotes({ isAlive, workerState, isVoteNeeded }: ListedNodeReply): boolean {
  return !isAlive && (workerState === "active" || isVoteNeeded === true);
}

/** A node that is down has lost its attempts. One that only fails to answer may still have some. */
function isEmpty(node: DrainingNode): boolean {
  const { replicas, leaders = 0, attempts, isAlive, isVoteNeeded } = node;
  if (replicas > 0 || leaders > 0 || isVoteNeeded) return false;
  return attempts === null ? !isAlive : attempts === 0;
}

function describeProgress(node: DrainingNode): string {
  const { leaders, replicas, attempts, isAlive } = node;
  const what = [`${replicas} replicas`];
  if (leaders !== undefined) what.unshift(`${leaders} leaders`);
  if (attempts) what.push(`${attempts} attempts`);
  if (node.isVoteNeeded) what.push("a vote on the metadata");
  const state = isAlive ? (attempts === null ? " (no answer)" : "") : " (down)";
  const advice = node.advice ? `. ${node.advice}` : "";
  return `${formatNodesWithNames([node], [node.nodeId])}: ${what.join(", ")} left${state}${advice}`;
}

function describeStep({ invocationId, target, scope, step, ageMs }: RunningStep): string {
  const what = step === null ? "its handler" : `step ${JSON.stringify(step)}`;
  const where = scope === null ? target : `${target} in ${scope}`;
  return escapeLine(`${invocationId} ${where}: ${what} runs for ${formatRoundedDuration(ageMs)}`);
}

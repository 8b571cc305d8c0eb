import type { NodeProcess } from "#fixtures/node-process";
import { checkResults, deployLongJournals, oversizePlan } from "../long-journal-checks.ts";
import type { Scenario } from "../scenario.ts";

interface ClusterStatus {
  readonly partitions: readonly { readonly leaderNode?: number }[];
  readonly nodes: readonly { readonly nodeId: number; readonly nodeName: string }[];
}

export const scenario: Scenario = {
  says: "a journal of 150 MB ends on another node if its leader is killed during a replay",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const nodes = await stage.cluster(3, { DEFAULT_NUM_PARTITIONS: "1" });
    const [first] = nodes as [NodeProcess];
    const journals = await deployLongJournals(stage, first);
    const plan = oversizePlan(stage);
    const ids = await journals.record("suspending", 1, plan);
    await journals.whenSuspended();
    await journals.setPace({ stallsAtBytes: (plan.steps * plan.stepBytes) / 2 });
    await journals.wake();
    await journals.until(({ stalledCount }) => stalledCount > 0);

    const status = (await (await fetch(`${first.admin}/stet/cluster`)).json()) as ClusterStatus;
    const name = status.nodes.find((n) => n.nodeId === status.partitions[0]?.leaderNode)?.nodeName;
    const leader = nodes.find((node) => node.name === name);
    if (leader === undefined) throw new Error(`No leader in ${JSON.stringify(status)}`);
    await leader.end("SIGKILL");
    journals.server = nodes.find((node) => node.isRunning) as NodeProcess;
    await journals.setPace({});

    await checkResults(stage, journals, { what: "on the new leader", ids, plan });
  },
};

/** `stet deployments remove --drained`: removes all deployments that nothing needs any more. */
import type { DeploymentReply } from "#core/api-types/registry";
import type { CommandRun } from "../../command.ts";
import { OperatorError } from "../../operator/operator-error.ts";
import { deploymentAddressOf, readDeployments } from "../registry.ts";
import { readDeploymentDependents } from "./deployment-states.ts";

/** The node rewrites each deployment that it removes, so this bounds the work of one request. */
const BATCH_SIZE = 200;

export async function removeDrained(run: CommandRun): Promise<0> {
  const all = await readDeployments(run.client);
  const report = await readDeploymentDependents(run);
  if (report === undefined) {
    const text = "Nothing was removed: this node cannot tell which deployments are drained";
    throw new OperatorError("DEPLOYMENT_IN_USE", text, { advice: "Upgrade the node first" });
  }
  const states = new Map(report.deployments.map((state) => [state.id, state]));
  const reasonToKeep = ({ id, release }: DeploymentReply): string | undefined => {
    const state = states.get(id);
    if (state === undefined) return "its state is unknown";
    if (state.state === "Active") return "it takes new calls";
    if (state.state !== "Drained") return `it is needed by ${state.needed_by}`;
    // While it is registered, a pipeline that repeats the registration cannot give it all calls.
    if (release !== undefined && release.state !== "promoted")
      return "its release was not promoted";
    return undefined;
  };
  const judged = all.map((each) => ({
    id: each.id,
    address: deploymentAddressOf(each),
    reason: reasonToKeep(each),
  }));
  const kept = judged.filter(({ reason }) => reason !== undefined);
  const deployments = judged.filter(({ reason }) => reason === undefined);
  for (const { id, reason } of kept) run.note(`Keeping ${id}: ${reason}`);
  if (deployments.length === 0) {
    run.report({ deployments, kept }, "No deployment to remove");
    return 0;
  }
  const rows = deployments.map(({ id, address }) => [id, address]);
  const list = () => run.table(["ID", "ADDRESS"], rows);
  const prompt = deployments.length === 1 ? "Remove it?" : `Remove these ${deployments.length}?`;
  if (!(await run.agreeTo({ deployments, kept }, list, prompt))) return 0;
  await removeInBatches(
    run,
    deployments.map(({ id }) => id),
  );
  run.report({ deployments, kept }, `Removed ${deployments.length} of ${all.length} deployments`);
  return 0;
}

async function removeInBatches({ client, note }: CommandRun, ids: readonly string[]) {
  for (let from = 0; from < ids.length; from += BATCH_SIZE) {
    if (from > 0) note(`Removed ${from} of ${ids.length} so far`);
    // The node checks again, since the user may have taken long to confirm. The body has no
    // `force`, so a node that does not know `require_drained` refuses.
    const body = { deployment_ids: ids.slice(from, from + BATCH_SIZE), require_drained: true };
    await client.call("/deployments/bulk-delete", { method: "POST", body, runsSql: true });
  }
}

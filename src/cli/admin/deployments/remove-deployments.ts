import type { Command } from "commander";
import { urlPath } from "#base/url-path";
import { mutatingCommand, withAction } from "../../command.ts";
import { OperatorError, usageError } from "../../operator/operator-error.ts";
import { deploymentAddressOf, readDeployment, readServices } from "../registry.ts";
import { configuresExpiry, noteOverridingSettings } from "../services/service-expiry.ts";
import { readDeploymentStates } from "./deployment-states.ts";
import { removeDrained } from "./remove-drained.ts";

export function removeDeploymentsCommand(): Command {
  const command = mutatingCommand("remove", "remove deployments that are no longer needed")
    .alias("rm")
    .argument("[id...]", "ids of the deployments")
    .option("--drained", "in place of ids: all deployments that nothing needs any more")
    .option(
      "--force",
      "also deployments that are still needed: their invocations are stuck once they are down",
    );
  return withAction<{ readonly force?: true; readonly drained?: true }>(command, async (run) => {
    const { client, options } = run;
    if (options.drained === true) {
      if (run.parameters.length === 0 && options.force !== true) return await removeDrained(run);
      throw usageError("--drained takes neither ids nor --force");
    }
    if (run.parameters.length === 0) throw usageError("Name the deployments, or use --drained");
    const found = await Promise.all(run.parameters.map((id) => readDeployment(client, id)));
    const released = found.find(({ release }) => release?.state === "running");
    if (released !== undefined) {
      const text = `Nothing was removed: the release of ${released.id} is running`;
      throw new OperatorError("RELEASE_RUNNING", text);
    }
    const states = await readDeploymentStates(run, found);
    const deployments = found.map((each) => ({
      id: each.id,
      address: deploymentAddressOf(each),
      ...states.get(each.id),
    }));
    const needed = deployments.filter((each) => each.state !== "Drained");
    const list = () =>
      run.table(
        ["ID", "ADDRESS", "STATUS", "INVOCATIONS", "NEEDED BY"],
        deployments.map((each) => [
          each.id,
          each.address,
          each.state,
          each.invocations,
          each.needed_by,
        ]),
      );
    if (needed.length > 0 && options.force !== true) {
      run.show(list());
      const names = needed.map((each) => `${each.id} is ${each.state}`).join(", ");
      throw new OperatorError("DEPLOYMENT_IN_USE", `Nothing was removed: ${names}`, {
        advice:
          "Register a replacement, wait until the invocations have ended, and change schedules " +
          "and subscriptions; with --force they are stuck once the deployment is down",
      });
    }
    const prompt = found.length === 1 ? "Remove it?" : `Remove these ${found.length}?`;
    if (!(await run.agreeTo({ deployments }, list, prompt))) return 0;
    // The node checks again that the deployment is drained, since the user may have taken long to
    // confirm.
    const query = { force: true, ...(options.force !== true && { require_drained: true }) };
    for (const { id } of found) {
      const path = urlPath`/deployments/${id}`;
      await client.call(path, { method: "DELETE", query });
    }
    run.report({ deployments }, `Removed ${found.map((each) => each.id).join(", ")}`);
    // A service may have fallen back to an earlier revision while keeping the removed revision's
    // setting for object expiry. If so, tell the user.
    const expiring = found.flatMap(({ services }) => services.filter(configuresExpiry));
    const names = new Set(expiring.map(({ name }) => name));
    if (needed.length === 0 || names.size === 0) return;
    for (const each of await readServices(client))
      if (names.has(each.name)) noteOverridingSettings(run, each);
  });
}

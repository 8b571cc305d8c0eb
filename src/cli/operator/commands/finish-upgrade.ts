import type { Command } from "commander";
import type { StatusReply } from "#cluster";
import type { UpgradedService, UpgradePlan } from "#core/api-types/server";
import { type CommandRun, operatorCommand, withAction, withYesFlagInHelp } from "../../command.ts";
import { OperatorError } from "../operator-error.ts";
import { formatNodeId } from "../operator-values.ts";

export function finishUpgradeCommand(): Command {
  const command = withYesFlagInHelp(
    operatorCommand(
      "finish-upgrade",
      "let the nodes write formats that the previous build cannot read: you cannot go back then",
    ),
  ).option("--dry-run", "only show the formats, and the metadata that will begin to apply");
  return withAction(command, (run) => (run.options.dryRun === true ? showPlan(run) : finish(run)));
}

async function showPlan(run: CommandRun): Promise<undefined> {
  const plan = await run.cluster.call<UpgradePlan>("cluster.upgradePlan");
  const { format, newestFormat, services } = plan;
  const isDone = format >= newestFormat;
  const { nodes } = await run.cluster.call("cluster.status");
  const waitsFor = nodes
    .filter(({ storageState }) => !isDone && storageState !== "gone")
    .filter(({ report }) => (report?.format ?? 0) < newestFormat)
    .map(({ nodeId }) => nodeId);
  const lines = [
    `The nodes would write format ${newestFormat}, instead of ${format}.`,
    ...waitsFor.map(
      (id) => `Node ${formatNodeId(id)} is down or runs an earlier build: upgrade it first.`,
    ),
    services.length > 0 ? describe(services) : "No stored metadata would begin to apply.",
  ];
  run.report({ ...plan, waitsFor, dry_run: true }, isDone ? nothingToDo(format) : lines.join("\n"));
}

async function finish(run: CommandRun): Promise<undefined> {
  const services = await findServices(run);
  if (services !== undefined && services.length > 0) run.show(describe(services));
  await run.confirmHere(
    "Finish the upgrade: the build before it cannot read what the nodes write from then on. " +
      "There is no way back.",
  );
  const reply = await run.cluster.call("cluster.finishUpgrade");
  const { format, previousFormat } = reply;
  if (format === previousFormat)
    refuseEarlierBuild(await run.cluster.call("cluster.status"), format);
  run.report(
    { ...reply, services },
    format === previousFormat
      ? nothingToDo(format)
      : `The nodes write format ${format} now, instead of ${previousFormat}.`,
  );
}

/**
 * Returns the services whose stored metadata takes effect when the upgrade is finished. Returns
 * undefined if the node cannot list them (as in version 0.4.0), since the command must still work
 * there.
 */
async function findServices(run: CommandRun): Promise<readonly UpgradedService[] | undefined> {
  try {
    return (await run.cluster.call<UpgradePlan>("cluster.upgradePlan")).services;
  } catch (error) {
    const { code, message } = error as OperatorError;
    // Rethrow these errors, since the upgrade request would fail in the same way.
    if (code === "UNREACHABLE" || code === "NOT_PROVISIONED") throw error;
    run.terminal.note(`Could not look for metadata that will begin to apply: ${message}`);
    return undefined;
  }
}

function describe(services: readonly UpgradedService[]): string {
  return [
    "This stored metadata has had no effect so far, and applies once the upgrade is finished:",
    ...services.flatMap(({ effects, deploymentId }) =>
      effects.map(({ subject, text }) => `  ${subject}: ${text} (${deploymentId})`),
    ),
    "To prevent that, first register these services again without it.",
  ].join("\n");
}

function nothingToDo(format: number): string {
  return `The nodes write the newest format already, ${format}: nothing to do.`;
}

/**
 * Throws if another node supports a newer format than the node that responded. That node is not
 * upgraded yet, and would take its own format for the newest.
 */
function refuseEarlierBuild({ nodes, answeredBy }: StatusReply, format: number): void {
  if (nodes.every(({ report }) => (report?.format ?? format) <= format)) return;
  const text =
    `The upgrade is not finished: node ${formatNodeId(answeredBy)} runs ` + `an earlier build`;
  throw new OperatorError("CONFLICT", text, { advice: "Upgrade it, and run this command again" });
}

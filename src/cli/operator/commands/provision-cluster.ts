import type { Command } from "commander";
import { describeDomainNeed } from "#base/replication-text";
import type { ProvisionReply, Replication } from "#cluster";
import {
  type CommandRun,
  operatorCommand,
  withAction,
  withRequestTimeout,
  withYesFlagInHelp,
} from "../../command.ts";
import { type ExitCode, OperatorError } from "../operator-error.ts";
import { formatReplication, parseCount, parseReplication } from "../operator-values.ts";
import { renderTable } from "../table.ts";

interface ProvisionOptions {
  readonly numPartitions?: string;
  readonly replication?: string;
  readonly dryRun?: true;
}

/** The timeout is long because a cluster that starts from snapshots downloads them first. */
const CREATE_TIMEOUT = "10m";
const ATTEMPTS_MAX = 30;
const RETRY_MS = 1_000;

export function provisionCommand(): Command {
  const command = withRequestTimeout(
    withYesFlagInHelp(
      operatorCommand("provision", "create a cluster on a node that waits for one"),
    ),
    CREATE_TIMEOUT,
  )
    // Use only the node port, since a node has no admin API before there is a cluster.
    .setOptionValue("nodePort", "only")
    .option("-n, --num-partitions <count>", "partitions, fixed for this cluster")
    .option("-r, --replication <replicas>", 'durable replicas: 2, or "{zone: 2, node: 3}"')
    .option("--dry-run", "only show what would be created");
  return withAction<ProvisionOptions>(command, provision);
}

async function provision(run: CommandRun<ProvisionOptions>): Promise<ExitCode> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await provisionOnce(run);
    } catch (error) {
      if (attempt === ATTEMPTS_MAX || !(await isBeingCreated(run, error))) throw error;
      await run.environment.pause(RETRY_MS);
    }
  }
}

/** Whether a request failed because another client, such as the chart's Job, was just before it. */
async function isBeingCreated(
  { cluster }: CommandRun<ProvisionOptions>,
  error: unknown,
): Promise<boolean> {
  const { code } = error as { readonly code?: string };
  // A new member reports its settings only once it has a partition table.
  if (code === "NOT_PROVISIONED" || code === "NOT_SUPPORTED") {
    return (await cluster.findWaiting()) === undefined;
  }
  if (code !== "ALREADY_PROVISIONED" || (await cluster.findWaiting()) === undefined) return false;
  await cluster.reset();
  return (await cluster.findWaiting()) === undefined;
}

async function provisionOnce(run: CommandRun<ProvisionOptions>): Promise<ExitCode> {
  const { cluster, options } = run;
  // The chart's Job sets this variable. A flag would fail in the images of older versions.
  const isSingleMachine = run.environment.variables["POD_IS_SINGLE"] === "true";
  const request = { ...requestOf(options), ...(isSingleMachine && { isSingleMachine }) };
  const address = await cluster.findWaiting();
  if (address === undefined) return reportExisting(run, request);
  const planned = await cluster.call("cluster.provision", {
    ...request,
    isDryRun: true,
  });
  noteNeededDomains(run, planned.settings);
  if (options.dryRun === true) {
    run.report(planned, () => renderSettings(planned));
    return 0;
  }
  await run.confirm(
    `A new cluster is created on ${address}:\n${renderSettings(planned)}\n` +
      "Changing the number of partitions later takes a backup and a restore.",
  );
  const created = await cluster.call("cluster.provision", request);
  const { nodeId, clusterFingerprint } = created;
  run.report(created, () => {
    const who = `Cluster ${clusterFingerprint} was created by node N${nodeId}.`;
    return `${who}\n${renderSettings(created)}\nNodes that know its address join by themselves.`;
  });
  return 0;
}

/**
 * Reports the existing cluster. Provisioning again succeeds unless the requested settings differ
 * from the existing ones.
 */
async function reportExisting(
  run: CommandRun<ProvisionOptions>,
  request: ReturnType<typeof requestOf>,
): Promise<ExitCode> {
  const config = await run.cluster.call("config.get");
  const { partitionCount, replication } = config;
  const isOther =
    (request.partitionCount ?? partitionCount) !== partitionCount ||
    (request.nodeCopies ?? replication.nodeCopies) !== replication.nodeCopies ||
    (request.zoneCopies ?? replication.zoneCopies) !== replication.zoneCopies ||
    // Compare with `zoneCopies` if there is no `regionCopies`, since version 0.4.0 stored regions
    // as zones.
    (request.regionCopies !== undefined &&
      request.regionCopies !== (replication.regionCopies ?? replication.zoneCopies));
  const present = `${partitionCount} partitions and replication ${formatReplication(replication)}`;
  if (isOther) {
    const text = `The cluster exists already, with ${present}. "stet config set" changes replicas`;
    throw new OperatorError("ALREADY_PROVISIONED", text);
  }
  run.report(
    { settings: { partitionCount, ...replication }, isNew: false },
    `The cluster exists already, with ${present}.`,
  );
  return 0;
}

function requestOf({ numPartitions, replication }: ProvisionOptions): Partial<Replication> & {
  readonly partitionCount?: number;
} {
  const counts = { min: 1, name: "number of partitions" };
  return {
    ...(numPartitions && { partitionCount: parseCount(numPartitions, counts) }),
    ...(replication && parseReplication(replication)),
  };
}

/** States what the replication needs. Nobody can check that yet, since the nodes join later. */
function noteNeededDomains(
  { environment }: CommandRun<ProvisionOptions>,
  { regionCopies = 1, zoneCopies }: Replication,
): void {
  const needs = [
    ...(regionCopies > 1 ? [describeDomainNeed("region", regionCopies)] : []),
    ...(zoneCopies > regionCopies ? [describeDomainNeed("zone", zoneCopies)] : []),
  ];
  if (needs.length === 0) return;
  environment.terminal.note(
    `Note: ${needs.join(", and ")}, each with its location. Once the nodes have joined, ` +
      '"stet config get" warns if they are in fewer',
  );
}

function renderSettings({ settings }: ProvisionReply): string {
  const { partitionCount, expectedNodes } = settings;
  return renderTable(
    ["PARTITIONS", "REPLICATION", "EXPECTED-NODES"],
    [[partitionCount, formatReplication(settings), expectedNodes]],
  );
}

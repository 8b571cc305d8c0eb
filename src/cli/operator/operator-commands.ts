import type { Command } from "commander";
import { backupCommands } from "../backup/backup-commands.ts";
import { commandGroup } from "../command.ts";
import { clusterStatusCommand, healthCommand } from "./commands/cluster.ts";
import { configCommands } from "./commands/config.ts";
import { contractsCommands } from "./commands/contracts.ts";
import { finishUpgradeCommand } from "./commands/finish-upgrade.ts";
import { keysCommands } from "./commands/keys.ts";
import { logsCommands } from "./commands/logs.ts";
import { metadataCommands } from "./commands/metadata.ts";
import { nodesCommands } from "./commands/nodes.ts";
import { leadershipCommands } from "./commands/partition-leadership.ts";
import { placementCommands } from "./commands/partition-placement.ts";
import { listPartitionsCommand, verifyPartitionsCommand } from "./commands/partitions.ts";
import { provisionCommand } from "./commands/provision-cluster.ts";
import { resumeClusterCommand } from "./commands/release-cluster.ts";
import { snapshotsCommands } from "./commands/snapshots.ts";
import { unsafeRecoverCommand } from "./commands/unsafe-recover.ts";

/** The operator commands, by name. Nothing connects until a command runs. */
export const OPERATOR_COMMANDS: Readonly<Record<string, () => Command>> = {
  cluster: () =>
    commandGroup("cluster", "create a cluster, check its state", [
      provisionCommand(),
      clusterStatusCommand(),
      healthCommand(),
      resumeClusterCommand(),
      finishUpgradeCommand(),
    ]),
  nodes: nodesCommands,
  partitions: () =>
    commandGroup("partitions", "the partitions: replicas, placement, leaders", [
      listPartitionsCommand(),
      placementCommands(),
      leadershipCommands(),
      verifyPartitionsCommand(),
      unsafeRecoverCommand(),
    ]),
  logs: logsCommands,
  metadata: metadataCommands,
  backup: backupCommands,
  snapshots: snapshotsCommands,
  config: configCommands,
  contracts: contractsCommands,
  keys: keysCommands,
};

import { type Command, Option } from "commander";
import type { ListedNodeReply } from "#cluster";
import {
  type CommandRun,
  commandGroup,
  operatorCommand,
  withAction,
  withYesFlagInHelp,
} from "../../command.ts";
import { awaitDrain } from "../await-drain.ts";
import { resolveNodes } from "../cluster-replies.ts";
import { renderMachines, sortNodesByMachine } from "../machine-rows.ts";
import { formatNodesWithNames } from "../node-names.ts";
import { type ExitCode, usageError } from "../operator-error.ts";
import { formatNodeId, formatRoundedDuration, parseTimeoutMs } from "../operator-values.ts";
import { renderTable, type TableCell } from "../table.ts";
import { nodeStatusLabel } from "./cluster.ts";

const ROLE_COUNT = 5;

export function nodesCommands(): Command {
  return commandGroup("nodes", "the nodes: list, drain, remove", [
    listNodesCommand(),
    drainCommand(),
    undrainCommand(),
    removeNodesCommand(),
    workerStateCommand(),
    storageStateCommand(),
  ]);
}

function listNodesCommand(): Command {
  const command = operatorCommand("list", "show all nodes and what they hold").option(
    "--extra",
    "with location, disk and states that operators set",
  );
  return withAction<{ readonly extra?: true }>(command, async (run) => {
    const reply = await run.cluster.call("nodes.list");
    run.report(reply, () => renderNodes(reply.nodes, run.options.extra === true));
  });
}

/** Renders one row per node, preceded by a table of machines if any machine runs several nodes. */
function renderNodes(listed: readonly ListedNodeReply[], isExtra: boolean): string {
  const nodes = sortNodesByMachine(
    listed.map((node) => ({
      ...node,
      status: nodeStatusLabel(node),
      counts: [node.leaders, node.replicas],
    })),
  );
  const headers = ["NODE", "GEN", "NAME", "ADDRESS", "STATUS", "LEADERS", "REPLICAS", "UPTIME"];
  const extraHeaders = ["LOCATION", "WORKER-STATE", "STORAGE-STATE", "DISK"];
  const table = renderTable(
    [...headers, ...(isExtra ? extraHeaders : []), "ROLES"],
    nodes.map((node): TableCell[] => [
      formatNodeId(node.nodeId),
      node.generation === 0 ? undefined : node.generation,
      node.nodeName,
      node.address,
      node.status,
      node.leaders,
      node.replicas,
      formatRoundedDuration(node.uptimeMs),
      ...(isExtra ? [node.location, node.workerState, node.storageState, node.storage] : []),
      node.roles.length === ROLE_COUNT ? "all" : node.roles.join(","),
    ]),
  );
  return [...renderMachines(nodes, ["LEADERS", "REPLICAS"]), table].join("\n\n");
}

/** Options that name nodes and a state. */
interface StateOptions {
  readonly nodes?: readonly string[];
  readonly workerState?: string;
  readonly storageState?: string;
  readonly force?: true;
}

const WORKER_STATES = ["active", "draining", "disabled"];
const STORAGE_STATES = ["read-write", "read-only", "gone"];

/** A command whose parameters, or `--nodes`, name nodes by id or by name. */
function nodesCommand(name: string, description: string): Command {
  return operatorCommand(name, description)
    .argument("[nodes...]", "ids or names, such as N3 or node-3")
    .addOption(new Option("--nodes <nodes...>", "the same, as an option").hideHelp());
}

/**
 * Resolves the nodes that the command names, without duplicates. A machine has the name of its
 * first node, so this says which of its other nodes the command leaves alone.
 */
async function namedNodes(
  run: CommandRun<Pick<StateOptions, "nodes">>,
): Promise<ListedNodeReply[]> {
  const references = [...run.parameters, ...(run.options.nodes ?? [])];
  if (references.length === 0) throw usageError("Which nodes? Name them by id or by name");
  const { nodes } = await run.cluster.call("nodes.list");
  const named = resolveNodes(nodes, references);
  for (const { nodeName } of named) {
    const others = nodes.filter((node) => node.machine === nodeName && !named.includes(node));
    if (others.length === 0) continue;
    const advice = "To include the whole machine, name all its nodes";
    run.terminal.note(`Machine "${nodeName}" also has ${describe(others)}. ${advice}`);
  }
  return named;
}

function removeNodesCommand(): Command {
  const command = withYesFlagInHelp(
    nodesCommand("remove", "remove nodes that are empty or down from the cluster permanently"),
  ).option("--force", "even if fewer replicas can be kept then");
  return withAction<StateOptions>(command, async (run) => {
    const nodes = await namedNodes(run);
    await run.confirm(
      `${describe(nodes)} will be removed. Their ids are never used again, and a process that ` +
        "still runs there stops.",
    );
    for (const { nodeId } of nodes) await removeNode(run, nodeId);
    const removed = nodes.map(({ nodeId }) => nodeId);
    run.report({ removed }, `Removed ${describe(nodes)}`);
  });
}

/** Each request waits some seconds for the replicas of a dead node, so these last half an hour. */
const REMOVE_REQUESTS_MAX = 225;

/** Removes a node. If it is down, waits until the others have replaced its replicas. */
async function removeNode(run: CommandRun<StateOptions>, nodeId: number): Promise<void> {
  const { force } = run.options;
  for (let count = 1; ; count++) {
    try {
      await run.cluster.call("nodes.remove", { nodeId, ...(force && { force }) });
      return;
    } catch (error) {
      const { code, message } = error as { code?: string; message: string };
      if (count > 1 && code === "NODE_UNKNOWN") return;
      const isUnderWay = code === "NODE_IN_USE" && message.includes("are replacing");
      if (!isUnderWay || count === REMOVE_REQUESTS_MAX) throw error;
      run.terminal.note(message);
    }
  }
}

function workerStateCommand(): Command {
  const command = nodesCommand(
    "set-worker-state",
    "let nodes work (active), empty them (draining), or stop them from working (disabled)",
  )
    .addOption(
      new Option("--worker-state <state>", "the new state")
        .choices(WORKER_STATES)
        .makeOptionMandatory(),
    )
    .option("--force", "even if fewer replicas can be kept then");
  return withAction<StateOptions>(command, (run) => {
    return setState(run, { workerState: run.options.workerState });
  });
}

function storageStateCommand(): Command {
  const command = withYesFlagInHelp(
    nodesCommand(
      "set-storage-state",
      "let nodes hold replicas (read-write), give them no new ones (read-only), or replace what " +
        "they held immediately because it is lost (gone)",
    ),
  )
    .addOption(
      new Option("--storage-state <state>", "the new state")
        .choices(STORAGE_STATES)
        .makeOptionMandatory(),
    )
    .option("--force", "even if fewer replicas can be kept then");
  return withAction<StateOptions>(command, async (run) => {
    const { storageState } = run.options;
    if (storageState === "gone") {
      await run.confirm(
        "Replicas on these nodes will be replaced, and the nodes removed once nothing is left.",
      );
    }
    return setState(run, { storageState });
  });
}

async function changeState(
  run: CommandRun<StateOptions>,
  state: { readonly workerState?: string | undefined; readonly storageState?: string | undefined },
): Promise<readonly ListedNodeReply[]> {
  const nodes = await namedNodes(run);
  const force = run.options.force === true;
  const service =
    state.workerState === undefined ? "nodes.setStorageState" : "nodes.setWorkerState";
  const otherNodeIds = nodes.slice(1).map(({ nodeId }) => nodeId);
  const isJoint = state.workerState !== undefined && otherNodeIds.length > 0;
  // The first request changes all worker states at once. The others are for the audit log, and for
  // a node before 0.7.0, which ignores `otherNodeIds`.
  for (const [index, { nodeId }] of nodes.entries()) {
    const others = isJoint && index === 0 && { otherNodeIds };
    await run.cluster.call(service, { nodeId, ...state, force, ...others });
  }
  return nodes;
}

async function setState(
  run: CommandRun<StateOptions>,
  state: Parameters<typeof changeState>[1],
): Promise<undefined> {
  const nodes = await changeState(run, state);
  const changed = nodes.map(({ nodeId }) => nodeId);
  run.report({ nodes: changed, ...state }, `${describe(nodes)}: ${Object.values(state)} now`);
}

/** Formats nodes with their names, for use in a sentence. */
function describe(nodes: readonly ListedNodeReply[]): string {
  const nodeIds = nodes.map(({ nodeId }) => nodeId);
  return formatNodesWithNames(nodes, nodeIds);
}

interface DrainOptions extends StateOptions {
  readonly wait: boolean;
  readonly timeout: string;
}

function drainCommand(): Command {
  const command = nodesCommand(
    "drain",
    "move leaders and replicas away from nodes, and wait until they hold nothing",
  )
    .option("--no-wait", "do not wait until they are empty")
    .addOption(
      new Option("--timeout <duration>", "stop waiting after this; draining continues").default(
        "30m",
      ),
    )
    .option("--force", "even if fewer replicas can be kept then");
  return withAction<DrainOptions>(command, drain);
}

function undrainCommand(): Command {
  const command = nodesCommand("undrain", "let drained nodes work and hold replicas again");
  return withAction<StateOptions>(command, (run) => setState(run, { workerState: "active" }));
}

async function drain(run: CommandRun<DrainOptions>): Promise<ExitCode> {
  const timeoutMs = parseTimeoutMs(run.options.timeout);
  const nodes = await changeState(run, { workerState: "draining" });
  const ids = nodes.map(({ nodeId }) => nodeId);
  if (run.options.wait) return await awaitDrain(run, ids, timeoutMs);
  run.report({ nodes: ids, isEmpty: false }, `${describe(nodes)}: draining`);
  return 0;
}

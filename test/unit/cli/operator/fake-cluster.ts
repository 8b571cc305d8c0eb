// A cluster that is a table of answers, and a terminal that is a list of lines.
import type { Command } from "commander";
import type { OperatorEnvironment } from "#cli/command";
import type { ExitCode } from "#cli/operator/operator-error";
import { createProgram, runProgram } from "#cli/program";
import type { ListedNodeReply, PartitionReply, ReplicaReport, StatusReply } from "#cluster";

export interface Call {
  readonly address: string;
  readonly service: string;
  readonly request: Record<string, unknown>;
  readonly timeoutMs: number;
}

type Answer = (request: Record<string, unknown>, call: Call) => unknown;

export interface FakeOptions {
  /** Answers by service; one that throws an error with a code refuses. */
  readonly answers?: Readonly<Record<string, Answer>>;
  /** Addresses at which nobody is. */
  readonly silent?: readonly string[];
  /** Nodes without a cluster. */
  readonly waiting?: readonly string[];
  /** Variables of the environment. */
  readonly variables?: Readonly<Record<string, string>>;
  /** What a person types, one answer per question; without, nobody is there. */
  readonly typed?: readonly string[];
  /** Somebody presses Ctrl-C while the command waits. */
  readonly isInterrupted?: true;
  /** Does what a note asks of a person; pauses of the command wait for it. */
  readonly onNote?: (text: string) => Promise<void>;
}

export interface Outcome {
  readonly exitCode: ExitCode | undefined;
  readonly printed: string;
  readonly noted: string;
  readonly calls: readonly Call[];
  readonly pausesMs: readonly number[];
}

export function refuse(code: string, message: string): never {
  throw Object.assign(new Error(message), { code });
}

/** Runs a command line against the fake cluster. */
export async function runCommand(words: string, options: FakeOptions = {}): Promise<Outcome> {
  const typed = words.split(" ").filter(Boolean);
  const test = createTestProgram(options, typed[0]);
  const exitCode = await runProgram(test.program, typed);
  const { printed, noted, calls, pausesMs } = test;
  return {
    exitCode: exitCode ?? test.exitCode(),
    printed: printed.join("\n"),
    noted: noted.join("\n"),
    calls: calls.filter(({ request }) => request["isProbe"] !== true),
    pausesMs,
  };
}

export function createTestProgram(options: FakeOptions, firstWord?: string) {
  const printed: string[] = [];
  const noted: string[] = [];
  const calls: Call[] = [];
  const pausesMs: number[] = [];
  const typed = [...(options.typed ?? [])];
  let exitCode: ExitCode | undefined;
  let nowMs = 0;
  let done: Promise<void> | undefined;
  const operators: OperatorEnvironment = {
    // Never an admin API that happens to run on this machine.
    variables: { STET_ADDRESS: "http://127.0.0.1:5122", ...options.variables },
    terminal: {
      isInteractive: options.typed !== undefined,
      print: (text) => void printed.push(text),
      note: (text) => {
        noted.push(text);
        done = options.onNote?.(text);
      },
      clear: () => void printed.splice(0),
      status: () => undefined,
      ask: async (question) => {
        noted.push(question);
        return typed.shift() ?? "";
      },
    },
    runNode: async () => 1,
    openCalls: async () => ({
      callAddress: async ({ address, service }, payload, { timeoutMs }) => {
        const request = JSON.parse(new TextDecoder().decode(payload));
        const call = { address, service, request, timeoutMs };
        const reply = answer(options, call);
        const isProbe = service === "cluster.provision" && Object.keys(request).length === 1;
        if (!isProbe) calls.push(call);
        return new TextEncoder().encode(JSON.stringify(reply() ?? {}));
      },
      close: async () => undefined,
    }),
    onExit: (code) => {
      exitCode = code;
    },
    pause: async (durationMs) => {
      await done;
      pausesMs.push(durationMs);
      nowMs += durationMs;
    },
    monotonicMs: () => nowMs,
    awaitInterrupt: () => ({
      happened: options.isInterrupted
        ? Promise.resolve("interrupted")
        : new Promise(() => undefined),
      forget: () => undefined,
    }),
  };
  const program: Command = createProgram(
    {
      version: "1.2.3",
      connect: async () => undefined,
      develop: async () => undefined,
      create: async () => undefined,
      add: async () => undefined,
      serveTests: async () => undefined,
      runServer: async () => undefined,
      operators,
    },
    firstWord,
  );
  redirect(program, (text) => noted.push(text));
  return { program, printed, noted, calls, pausesMs, exitCode: () => exitCode };
}

/** Takes usage errors of commander, and drops its help. */
function redirect(command: Command, writeErr: (text: string) => void): void {
  command.configureOutput({ writeOut: () => undefined, writeErr });
  for (const each of command.commands) redirect(each, writeErr);
}

function answer(options: FakeOptions, call: Call): () => unknown {
  const { address, service, request } = call;
  if (options.silent?.includes(address)) return () => refuse("NODE_UNREACHABLE", "ECONNREFUSED");
  const given = options.answers?.[service];
  if (service === "cluster.provision" && !options.waiting?.includes(address)) {
    return () => refuse("ALREADY_PROVISIONED", "It belongs to a cluster already");
  }
  if (given !== undefined) return () => given(request, call);
  if (service === "cluster.provision") return () => ({});
  return () => refuse("SERVICE_UNKNOWN", `This node has no service "${service}"`);
}

/** A replica as nodes report it. */
export function replica(fields: Partial<ReplicaReport> = {}): ReplicaReport {
  return {
    partitionId: 0,
    replicaId: 1,
    role: "follower",
    term: 3,
    commit: 10,
    applied: 10,
    firstIndex: 5,
    lastIndex: 10,
    lastTerm: 3,
    voters: [1, 2, 3],
    votersOutgoing: [],
    learners: [],
    members: [],
    isQuiescent: false,
    isRestoring: false,
    isStopped: false,
    ...fields,
  };
}

/** A partition with three replicas, led by the first. */
export function partition(fields: Partial<PartitionReply> = {}): PartitionReply {
  const { partitionId = 0 } = fields;
  const replicas = [1, 2, 3].map((id) => ({ replicaId: id, nodeId: id }));
  const progress = replicas.map(({ replicaId }) => ({
    replicaId,
    match: 11 - replicaId,
    state: "replicate",
  }));
  return {
    partitionId,
    startKey: "0",
    endKey: "18446744073709551615",
    replicas,
    leaving: [],
    isLeadershipFrozen: false,
    isPlacementFrozen: false,
    leaderNode: 1,
    term: 3,
    commit: 10,
    isUnderReplicated: false,
    hasQuorum: true,
    members: replicas.map((member) => ({
      ...replica({ partitionId }),
      ...member,
      ...(member.nodeId === 1 ? { role: "leader", members: progress } : {}),
    })),
    ...fields,
  };
}

/** A node that is well. */
export function node(nodeId: number, fields: Partial<ListedNodeReply> = {}): ListedNodeReply {
  return {
    nodeId,
    nodeName: `node-${nodeId}`,
    generation: 2,
    address: `http://10.0.0.${nodeId}:5122`,
    roles: ["http-ingress", "admin", "worker", "log-server", "metadata-server"],
    location: "",
    workerState: "active",
    storageState: "read-write",
    isAlive: true,
    uptimeMs: 61_000,
    storage: "ready",
    isStopping: false,
    leaders: 1,
    replicas: 1,
    ...fields,
  };
}

/** The status of a cluster of three that is well. */
export function status(fields: Partial<StatusReply> = {}): StatusReply {
  return {
    clusterName: "test",
    clusterFingerprint: "77",
    answeredBy: 1,
    nodes: [1, 2, 3].map((nodeId) => ({
      ...node(nodeId),
      report: {
        nodeId,
        nodeName: `node-${nodeId}`,
        generation: 2,
        uptimeMs: 61_000,
        storageState: "ready",
        isStopping: false,
        tableVersion: 4,
        replicas: [
          replica({
            partitionId: -1,
            replicaId: nodeId,
            role: nodeId === 1 ? "leader" : "follower",
          }),
          replica({ replicaId: nodeId, role: nodeId === 1 ? "leader" : "follower" }),
        ],
      },
    })),
    metadata: { leaderNode: 1, term: 2, voters: [1, 2, 3], learners: [] },
    partitions: [partition()],
    ...fields,
  };
}

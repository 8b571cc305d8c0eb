/** Checks a node regularly, and reports its problems as conditions. */
import { delayAlignedToSecondMs } from "#base/next-second";
import type { Cluster } from "#cluster";
import type { ConditionCode, Conditions } from "#core/conditions/condition-table";
import type { ScheduleProblem } from "#core/model/index";
import type { InvokerStatistics, NodeInvoker } from "#runtime/invoker/index";
import type { PeerClocks } from "../clock/peer-clocks.ts";
import type { NodeWorld } from "../world.ts";
import { findClockDifference } from "./clock-conditions.ts";
import { findUnreachableLeaders } from "./leader-conditions.ts";
import { reportProcessConditions } from "./process-conditions.ts";

/** The properties of `Cluster` that every health check reads. */
export type WatchedCluster = Pick<Cluster, "groups" | "storageState">;

/** The parts of a node that the checks read. */
export interface WatchedNode {
  readonly cluster: Cluster;
  readonly clocks: PeerClocks;
  readonly invoker: Pick<NodeInvoker, "statistics">;
  /** Returns the schedules that should make calls but do not, each with its name. */
  scheduleProblems(): ScheduleProblemList;
  /** Lets the watchdog and the features report their own problems. */
  reportOthers(): void;
  readonly dataDirectory: string;
  /** The machine runs this many nodes, as `worker.threads` says. */
  readonly threadCount: number;
  /** Returns the memory that the SQL query process uses. */
  readonly queryBytes: () => number;
  readonly world: Pick<NodeWorld, "clock" | "scheduler" | "watchProcess">;
}

/** The intervals, in ticks of one second, of the checks that are expensive or call other nodes. */
const TICKS_PER_LEADER_CHECK = 3;
const TICKS_PER_PROCESS_CHECK = 10;
/**
 * A replica counts as behind beyond this many unapplied entries. A busy replica applies about
 * 20,000 per second.
 */
const BEHIND_ENTRIES = 20_000;
const MEMORY_SHARE_MAX = 0.9;
/** A condition names at most this many schedules or budgets. */
const NAMES_MAX = 5;
const MIB = 1024 * 1024;

/** Reports the current problems of the disk and of the Raft groups. */
export function reportClusterConditions(conditions: Conditions, cluster: WatchedCluster): void {
  const { storageState } = cluster;
  conditions.replace("STORAGE_FULL", storageState === "disk-full" ? [{}] : []);
  conditions.replace("STORAGE_FAILED", storageState === "failed" ? [{}] : []);
  const groups = cluster.groups().map((status) => ({ ...status, partition: status.group - 1 }));
  conditions.replace(
    "STOPPED_BY_DEFECT",
    groups.flatMap(({ partition, failure }) =>
      failure === undefined ? [] : [{ partition, detail: failure.message }],
    ),
  );
  const running = groups.filter(({ isStopped }) => !isStopped);
  conditions.replace(
    "PARTITION_WITHOUT_LEADER",
    // A replica that installs a snapshot learns of its leader only later. So may a new one, which
    // has no members until its first snapshot arrives.
    running.flatMap(({ partition, leaderId, isRestoring, confState }) =>
      leaderId === 0 && !isRestoring && confState.voters.length > 0 ? [{ partition }] : [],
    ),
  );
  conditions.replace(
    "REPLICA_BEHIND",
    running.flatMap(({ partition, commit, applied }) =>
      commit - applied > BEHIND_ENTRIES
        ? [{ partition, detail: `${commit - applied} entries` }]
        : [],
    ),
  );
}

/** Reports when attempts wait for a slot, or the memory for their messages is used up. */
export function reportInvokerConditions(
  conditions: Conditions,
  statistics: InvokerStatistics,
): void {
  const { waiting, concurrentAttemptsMax, heldBytes, memoryBytesMax } = statistics;
  const waitingText = `${waiting} wait, ${concurrentAttemptsMax} may run`;
  conditions.replace("INVOKER_FULL", waiting > 0 ? [{ detail: waitingText }] : []);
  const isFull = heldBytes > memoryBytesMax * MEMORY_SHARE_MAX;
  const memoryText = `${Math.ceil(heldBytes / MIB)} of ${Math.floor(memoryBytesMax / MIB)} MiB`;
  conditions.replace("INVOKER_MEMORY_FULL", isFull ? [{ detail: memoryText }] : []);
}

type ScheduleProblemList = readonly (readonly [name: string, trouble: ScheduleProblem])[];

const SCHEDULE_CODES = { stopped: "SCHEDULE_STOPPED", "no-handler": "SCHEDULE_WITHOUT_HANDLER" };

/** Reports the schedules that should make calls but do not. */
export function reportScheduleConditions(
  conditions: Conditions,
  problems: ScheduleProblemList,
): void {
  for (const [problem, code] of Object.entries(SCHEDULE_CODES)) {
    const names = problems.filter(([, each]) => each === problem).map(([name]) => name);
    const detail = names.slice(0, NAMES_MAX).join(", ");
    conditions.replace(code as ConditionCode, names.length > 0 ? [{ detail }] : []);
  }
}

/** Reports the budgets and schedules that wait for the future of a wrong clock. */
export function reportLeftInFuture(conditions: Conditions, names: readonly string[]): void {
  const detail = names.slice(0, NAMES_MAX).join(", ");
  conditions.replace("CLOCK_SET_BACK", names.length > 0 ? [{ detail }] : []);
}

/** Reports how many invocations a policy has paused in the partitions that this node leads. */
export function reportPolicyPauses(
  conditions: Conditions,
  nodeId: number,
  leaders: Iterable<{ readonly pausedByPolicy: number | undefined }> = [],
): void {
  const count = [...leaders].reduce((sum, { pausedByPolicy = 0 }) => sum + pausedByPolicy, 0);
  // Health merges equal texts of several nodes, so the text names its node.
  const detail = `${count} on N${nodeId}`;
  conditions.replace("INVOCATIONS_PAUSED", count > 0 ? [{ detail }] : []);
}

/** Checks the node every second, until the returned function is called. */
export function watchNodeConditions(conditions: Conditions, node: WatchedNode): () => void {
  const { cluster, invoker, world } = node;
  const { clock, scheduler } = world;
  const readProcess = world.watchProcess(node.dataDirectory, node.queryBytes);
  let tickCount = 0;
  const scheduleTick = () => scheduler.after(delayAlignedToSecondMs(clock.monotonicMs()), tick);
  let next = scheduleTick();
  function tick(): void {
    next = scheduleTick();
    tickCount += 1;
    reportClusterConditions(conditions, cluster);
    reportInvokerConditions(conditions, invoker.statistics());
    reportScheduleConditions(conditions, node.scheduleProblems());
    node.reportOthers();
    if (tickCount % TICKS_PER_LEADER_CHECK === 0) {
      void findUnreachableLeaders(cluster).then((findings) =>
        conditions.replace("LEADER_UNREACHABLE", findings),
      );
    }
    if (tickCount % TICKS_PER_PROCESS_CHECK === 0) {
      void readProcess().then((readings) =>
        reportProcessConditions(conditions, readings, node.threadCount),
      );
      conditions.replace(
        "CLOCKS_DIFFER",
        findClockDifference(cluster.membership.self, node.clocks.guarded),
      );
    }
  }
  return () => next.cancel();
}

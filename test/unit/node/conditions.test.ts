import { describe, expect, test } from "vitest";
import type { ConditionFinding } from "#base/conditions";
import type { Membership, ReplicaStatus, Vitals } from "#cluster";
import type { ConditionCode, Conditions } from "#core/conditions/condition-table";
import { PeerClocks } from "#node/clock/peer-clocks";
import { findClockDifference } from "#node/health/clock-conditions";
import {
  reportClusterConditions,
  reportInvokerConditions,
  reportScheduleConditions,
} from "#node/health/conditions";
import { withDeploymentConditions } from "#node/health/deployment-conditions";
import {
  createProcessReader,
  type ProcessReadings,
  reportProcessConditions,
} from "#node/health/process-conditions";
import { readMachineSize } from "#node/supervisor/auto-threads";
import { EMPTY_CONF_STATE } from "#raft";
import type { FinishedAttempt } from "#runtime/invoker/index";

/** Keeps what is reported, as `CODE subject: detail`. */
function listen() {
  const said = new Map<ConditionCode, readonly ConditionFinding[]>();
  const conditions: Conditions = {
    report: (code, finding = {}) => void said.set(code, [finding]),
    clear: (code) => void said.delete(code),
    replace: (code, findings) => void said.set(code, findings),
    list: () => [],
  };
  const reported = () => Object.fromEntries([...said].filter(([, { length }]) => length > 0));
  return { conditions, reported };
}

describe("a replica", () => {
  const status = { isStopped: false, leaderId: 1, commit: 5, applied: 5, failure: undefined };
  const confState = { ...EMPTY_CONF_STATE, voters: [1] };
  const conditionsOf = (changes: Partial<ReplicaStatus>) => {
    const { conditions, reported } = listen();
    const groups = [{ ...status, confState, group: 4, ...changes } as ReplicaStatus];
    reportClusterConditions(conditions, { groups: () => groups, storageState: "ready" });
    return reported();
  };

  test.each([
    ["well", {}, {}],
    ["new, and waits for its copy", { leaderId: 0, confState: EMPTY_CONF_STATE }, {}],
    ["without a leader", { leaderId: 0 }, { PARTITION_WITHOUT_LEADER: [{ partition: 3 }] }],
    [
      "stopped by a defect",
      { leaderId: 0, isStopped: true, failure: new Error("Boom") },
      { STOPPED_BY_DEFECT: [{ partition: 3, detail: "Boom" }] },
    ],
    [
      "far behind",
      { commit: 30_005 },
      { REPLICA_BEHIND: [{ partition: 3, detail: "30000 entries" }] },
    ],
  ])("that is %s", (_, changes, expected) => {
    expect(conditionsOf(changes)).toEqual(expected);
  });
});

test("a disk is reported as full only until it has space again", () => {
  const { conditions, reported } = listen();
  reportClusterConditions(conditions, { groups: () => [], storageState: "disk-full" });
  expect(reported()).toEqual({ STORAGE_FULL: [{}] });
  reportClusterConditions(conditions, { groups: () => [], storageState: "ready" });
  expect(reported()).toEqual({});
});

test("schedules that make no calls are named, by what is wrong with them", () => {
  const { conditions, reported } = listen();
  reportScheduleConditions(conditions, [
    ["a", "stopped"],
    ["b", "no-handler"],
    ["c", "no-handler"],
  ]);
  expect(reported()).toEqual({
    SCHEDULE_STOPPED: [{ detail: "a" }],
    SCHEDULE_WITHOUT_HANDLER: [{ detail: "b, c" }],
  });
  reportScheduleConditions(conditions, []);
  expect(reported()).toEqual({});
});

test.each([
  ["has room", { waiting: 0, heldBytes: 5 * 2 ** 20 }, {}],
  [
    "lets attempts wait",
    { waiting: 7, heldBytes: 0 },
    { INVOKER_FULL: [{ detail: "7 wait, 3 may run" }] },
  ],
  [
    "is out of memory",
    { waiting: 0, heldBytes: 9.5 * 2 ** 20 },
    { INVOKER_MEMORY_FULL: [{ detail: "10 of 10 MiB" }] },
  ],
])("an invoker that %s", (_, changes, expected) => {
  const { conditions, reported } = listen();

  reportInvokerConditions(conditions, {
    invocations: 9,
    concurrentAttemptsMax: 3,
    memoryBytesMax: 10 * 2 ** 20,
    ...changes,
  });

  expect(reported()).toEqual(expected);
});

describe("the process", () => {
  const GIB = 1024 ** 3;
  const WELL: ProcessReadings = {
    disk: { freeBytes: 20 * GIB, totalBytes: 1_000 * GIB },
    memory: [{ name: "the heap", share: 0.5 }],
    openFiles: { count: 80, max: 100 },
    busyShare: 0.9,
    machine: { coreCount: 8, memoryBytes: 32 * GIB },
  };

  test.each([
    ["is well", {}, {}],
    ["is not told anything by its system", { disk: undefined, openFiles: undefined }, {}],
    [
      "has a small disk that is nearly full",
      { disk: { freeBytes: GIB, totalBytes: 20 * GIB } },
      { DISK_SPACE_LOW: [{ detail: "1024 MiB are left" }] },
    ],
    [
      "is near its memory limit",
      { memory: [...WELL.memory, { name: "the memory limit", share: 0.955 }] },
      { MEMORY_LOW: [{ detail: "95 % of the memory limit" }] },
    ],
    [
      "is short of files",
      { openFiles: { count: 95, max: 100 } },
      { FILES_LOW: [{ detail: "95 of 100" }] },
    ],
    ["has no time left", { busyShare: 0.99, machine: undefined }, { PROCESSOR_BUSY: [{}] }],
  ])("%s", (_, changes, expected) => {
    const { conditions, reported } = listen();

    reportProcessConditions(conditions, { ...WELL, ...changes }, 1);

    expect(reported()).toEqual(expected);
  });

  test.each([
    { coreCount: 8, gib: 32, runs: 1, advised: 6 },
    { coreCount: 8, gib: 3, runs: 2, advised: 3 },
    { coreCount: 8, gib: 32, runs: 6 },
    { coreCount: 8, gib: 32, runs: 8 },
    { coreCount: 8, gib: 1.5, runs: 1 },
    { coreCount: 2, gib: 32, runs: 1 },
  ])("names worker.threads only if more nodes fit: %j", ({ coreCount, gib, runs, advised }) => {
    const { conditions, reported } = listen();
    const machine = { coreCount, memoryBytes: gib * GIB };

    reportProcessConditions(conditions, { ...WELL, busyShare: 0.99, machine }, runs);

    const detail = expect.stringContaining(`runs ${runs}; set worker.threads = ${advised} `);
    expect(reported()).toEqual({ PROCESSOR_BUSY: [advised === undefined ? {} : { detail }] });
  });

  test("reads the size of its machine", async () => {
    const { machine } = await createProcessReader(import.meta.dirname, () => 0)();

    expect(machine).toEqual(readMachineSize());
  });
});

describe("a deployment", () => {
  const attempt = (changes: Partial<FinishedAttempt> = {}) =>
    ({
      result: "completed",
      isTransient: false,
      invocationId: "inv_1",
      deploymentId: "dp_1",
      attempt: 1,
      cause: undefined,
      ...changes,
    }) as FinishedAttempt;
  const failed = (documentedCode: string, number = 1) =>
    attempt({
      result: "failed",
      isTransient: true,
      attempt: number,
      cause: { documentedCode, failure: { message: "No" } } as NonNullable<
        FinishedAttempt["cause"]
      >,
    });

  test.each([
    ["RT0010", "DEPLOYMENT_UNREACHABLE"],
    ["RT0016", "DEPLOYMENT_REFUSES"],
    ["ID_TOKEN_FAILED", "DEPLOYMENT_AUTH_FAILING"],
  ])("with failures %s is reported as %s until it answers", (code, condition) => {
    const { conditions, reported } = listen();
    const heard: FinishedAttempt[] = [];
    const observer = withDeploymentConditions(conditions, {
      onAttemptFinished: (_, finished) => void heard.push(finished),
    });

    observer.onAttemptFinished?.(0, failed(code));
    expect(reported()).toEqual({ [condition]: [{ deployment: "dp_1", detail: "No" }] });
    observer.onAttemptFinished?.(0, attempt());

    expect(reported()).toEqual({});
    expect(heard).toHaveLength(2);
  });

  const cut = (durationMs: number, changes: object = {}): FinishedAttempt => ({
    ...failed("RT0010"),
    isCutOff: true,
    durationMs,
    ...changes,
  });
  const CUT_OFF = {
    RESPONSES_CUT_OFF: [{ deployment: "dp_1", detail: "after 60 s, as for inv_1" }],
  };
  const crowd = (length: number) =>
    Array.from({ length }, (_, at) => cut(60_000, { invocationId: `other_${at}` }));

  test.each([
    ["once", [], {}],
    ["twice after the same time", [cut(55_000)], CUT_OFF],
    ["after different times", [cut(65_001)], {}],
    ["after another deployment did", [cut(60_000, { deploymentId: "dp_2" })], {}],
    ["with another failure in between", [cut(60_000), failed("RT0007")], {}],
    ["twice beside 999 others", [...crowd(999), cut(60_000)], CUT_OFF],
    ["twice beside 1,000 others", [...crowd(1_000), cut(60_000)], {}],
  ])("that cuts a call off %s is not unreachable", (_, earlier, expected) => {
    const { conditions, reported } = listen();
    const observer = withDeploymentConditions(conditions, {});

    for (const each of [...earlier, cut(60_000)]) observer.onAttemptFinished?.(0, each);

    expect(reported()).toEqual(expected);
  });

  test("that cuts calls off is reported until the last of them has left", () => {
    const { conditions, reported } = listen();
    const observer = withDeploymentConditions(conditions, {});
    const other = cut(60_000, { invocationId: "inv_2" });
    for (const each of [other, other, cut(60_000), cut(60_000)])
      observer.onAttemptFinished?.(0, each);

    observer.onLeft?.(other.invocationId);
    observer.onPartitionLeft?.(1);
    expect(reported()).toEqual(CUT_OFF);
    observer.onPartitionLeft?.(0);

    expect(reported()).toEqual({});
  });

  test("that crashes is not unreachable, and names the calls with most losses until they leave", () => {
    const { conditions, reported } = listen();
    const observer = withDeploymentConditions(conditions, {});
    const ids = [...Array(7).keys()].map((n) => `inv_${n}` as FinishedAttempt["invocationId"]);
    const lose = (invocationId: FinishedAttempt["invocationId"], code: string, losses = 2) =>
      observer.onAttemptFinished?.(0, { ...failed(code), invocationId, losses });

    for (const id of ids) lose(id, "RT0010");
    expect(reported()).toEqual({ WORKERS_KEEP_CRASHING: [{ deployment: "dp_1" }] });
    for (const [index, id] of ids.entries()) lose(id, "CRASHES_WORKER", 5 + index);
    const detail = "inv_6, inv_5, inv_4, inv_3, inv_2 and 2 more";
    expect(reported()).toEqual({ INVOCATION_CRASHES_WORKER: [{ deployment: "dp_1", detail }] });
    for (const id of ids.slice(1)) observer.onLeft?.(id);
    observer.onPartitionLeft?.(1);
    expect(reported()).toMatchObject({ INVOCATION_CRASHES_WORKER: [{ detail: "inv_0" }] });
    // The next leader would handle the kill.
    observer.onPartitionLeft?.(0);

    expect(reported()).toEqual({});
  });

  test("for which calls wait without attempts is unreachable, with its last failure", () => {
    const { conditions, reported } = listen();
    const observer = withDeploymentConditions(conditions, {});
    const details = [undefined, "RT0010", "RT0023"].map((code) => {
      if (code !== undefined) observer.onAttemptFinished?.(0, failed(code));
      observer.onAwaited("dp_1" as never);
      return reported();
    });
    observer.onAttemptFinished?.(0, failed("RT0007"));

    expect([...details, reported()]).toEqual([
      ...["it does not answer GET /health", "No", "No"].map((detail) => ({
        DEPLOYMENT_UNREACHABLE: [{ deployment: "dp_1", detail }],
      })),
      {},
    ]);
  });

  test("that was removed is said to be, with what helps its invocations", () => {
    const { conditions, reported } = listen();
    const observer = withDeploymentConditions(conditions, {}, (id) => id !== "dp_1");

    observer.onAttemptFinished?.(0, failed("RT0010"));

    const detail = expect.stringMatching(/^it was removed; .*resume it on another one. No$/);
    expect(reported()).toEqual({ DEPLOYMENT_UNREACHABLE: [{ deployment: "dp_1", detail }] });
  });

  test("is well as soon as a call gets further there, though its attempt goes on", () => {
    const { conditions, reported } = listen();
    const observer = withDeploymentConditions(conditions, {});
    observer.onAttemptFinished?.(0, failed("RT0010", 20));
    expect(Object.keys(reported())).toHaveLength(2);

    const { invocationId, deploymentId } = attempt();
    observer.onRecovered?.(invocationId, deploymentId);

    expect(reported()).toEqual({});
  });

  test("whose handler fails is not, but its invocations are when they never stop failing", () => {
    const { conditions, reported } = listen();
    const observer = withDeploymentConditions(conditions, {});

    observer.onAttemptFinished?.(0, failed("RT0007", 19));
    expect(reported()).toEqual({});
    observer.onAttemptFinished?.(0, failed("RT0007", 20));

    expect(reported()).toEqual({
      INVOCATIONS_KEEP_FAILING: [{ deployment: "dp_1", detail: "inv_1, attempt 20: No" }],
    });

    const other = {
      ...failed("RT0007", 20),
      invocationId: "inv_2" as FinishedAttempt["invocationId"],
    };
    observer.onAttemptFinished?.(0, other);
    observer.onLeft?.("inv_1" as FinishedAttempt["invocationId"]);
    expect(Object.keys(reported())).toEqual(["INVOCATIONS_KEEP_FAILING"]);
    observer.onLeft?.("inv_2" as FinishedAttempt["invocationId"]);
    expect(reported()).toEqual({});
  });
});

describe("one wrong clock is reported once, by its own node", () => {
  /** What each node reports whose clock is that many milliseconds ahead. */
  function reportsOf(aheadMs: readonly number[], machines = [..."abcd"]): readonly unknown[] {
    const nodes = aheadMs.map((_, i) => {
      const machine = machines[i] as string;
      const nodeName = machines.indexOf(machine) === i ? machine : `${machine}.${i}`;
      return { nodeId: i + 1, nodeName, machine, isAlive: true };
    });
    return aheadMs.flatMap((ownMs, i) => {
      const clock = { nowMs: () => 60_000 + ownMs, monotonicMs: () => 0 };
      const clocks = new PeerClocks(clock, {});
      for (const [at, theirsMs] of aheadMs.entries()) {
        const vitals = { wallMs: 60_000 + theirsMs - 500 } as Vitals;
        clocks.notePing(at + 1, { vitals, rttMs: 500, echoedAtMs: 0, bytesRead: 0 });
      }
      const membership = {
        self: nodes[i],
        nodes: () => nodes,
      } as unknown as Membership;
      clocks.knowsTime(membership);
      return findClockDifference(membership.self, clocks.guarded);
    });
  }

  test.each([
    ["ahead", [0, 100, 5_000], [{ detail: "N3 is 5.5 s ahead" }]],
    ["behind", [-5_000, 0, 0], [{ detail: "N1 is 4.5 s behind" }]],
    ["of two", [0, 5_000], [{ detail: "N2 is 5.0 s ahead" }]],
    ["no majority", [0, 5_000, 10_000], []],
    ["none", [0, 900, 400], []],
    ["alone", [7_000], []],
  ])("%s", (_, aheadMs, reports) => {
    expect(reportsOf(aheadMs)).toEqual(reports);
  });

  test("which is the first of its machine, whose nodes count once", () => {
    const reports = reportsOf([5_000, 5_000, 5_000, 0, 0], [..."aaabcd"]);
    expect(reports).toEqual([{ detail: "N1 is 5.5 s ahead" }]);
  });
});

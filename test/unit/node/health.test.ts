import { describe, expect, test } from "vitest";
import type { Condition } from "#base/conditions";
import { type HealthSources, isNodeFit, readHealth } from "#node/health/health";

const CONDITION: Condition = {
  code: "STOPPED_BY_DEFECT",
  component: "partition",
  severity: "critical",
  message: "Stopped on this node until it restarts: Gap in the journal",
  action: "Restart the node",
  sinceMs: 0,
};

function healthOf(
  problems: readonly Partial<Condition>[],
  { isStopping = false, isStarting = false }: Partial<HealthSources> = {},
) {
  const self = { nodeId: 1, nodeName: "n", generation: 2, address: "", isAlive: true };
  const sources = {
    cluster: { membership: { self, clusterName: "c" }, table: { version: 7 } },
    problems: problems.map((problem) => ({ ...CONDITION, ...problem })),
    roles: ["worker"],
    startedAtMs: 1_000,
    nowMs: 91_250,
    isStopping,
    isStarting,
  };
  return readHealth(sources as unknown as HealthSources);
}

describe("the health of a node", () => {
  test("has no problems while nothing is wrong", () => {
    expect(healthOf([])).toEqual({
      status: "Alive",
      node_id: "N1:2",
      cluster_name: "c",
      roles: ["worker"],
      age: "1m 30s 250ms",
      admin_status: "Ready",
      worker_status: "Ready",
      log_server_status: "Ready",
      metadata_server_status: "Member",
      partition_table_version: 7,
      problems: [],
    });
    expect(isNodeFit(healthOf([]))).toBe(true);
  });

  test("is that of a start until clients are served", () => {
    const health = healthOf([], { isStarting: true });

    expect(health).toMatchObject({ status: "StartingUp", admin_status: "StartingUp" });
    expect(isNodeFit(health)).toBe(false);
  });

  test("names no invocation, since it needs no token", () => {
    const health = healthOf([{ code: "JOURNAL_LONG", severity: "notice", invocation: "inv_1a" }]);

    expect(health.notices).toMatchObject([{ code: "JOURNAL_LONG" }]);
    expect(JSON.stringify(health)).not.toContain("inv_1a");
  });

  test("names the partition that a defect has stopped, and what to do", () => {
    const health = healthOf([{ partition: 3 }]);

    expect(health.worker_status).toBe("Degraded");
    expect(health.problems).toEqual([
      {
        component: "partition",
        partition_id: 3,
        code: "STOPPED_BY_DEFECT",
        severity: "critical",
        message: "Stopped on this node until it restarts: Gap in the journal",
        action: "Restart the node",
        since: "1970-01-01T00:00:00.000Z",
      },
    ]);
    expect(isNodeFit(health)).toBe(false);
  });

  test("tells the metadata group apart, and a full disk", () => {
    const health = healthOf([
      { component: "log", code: "STORAGE_FULL" },
      { component: "metadata", partition: -1 },
    ]);

    expect(health.metadata_server_status).toBe("Degraded");
    expect(health.log_server_status).toBe("Degraded");
    expect(health.worker_status).toBe("Ready");
    expect(health.problems.map((each) => [each.component, each.partition_id])).toEqual([
      ["log", undefined],
      ["metadata", undefined],
    ]);
  });

  test("is good enough for probes while the node only waits for others", () => {
    expect(isNodeFit(healthOf([{ code: "PARTITION_WITHOUT_LEADER" }]))).toBe(true);
  });

  test("says that the node stops", () => {
    const health = healthOf([], { isStopping: true });

    expect(health.status).toBe("ShuttingDown");
    expect(isNodeFit(health)).toBe(false);
  });
});

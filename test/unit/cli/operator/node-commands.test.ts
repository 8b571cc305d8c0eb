// The commands of `stet nodes`, against a cluster that is a table of answers.
import { describe, expect, test } from "vitest";
import { node, refuse, runCommand } from "./fake-cluster.ts";

const lists = { "nodes.list": () => ({ nodes: [node(1), node(2), node(3)] }) };

describe("nodes", () => {
  test("are listed", async () => {
    const draining = node(2, { workerState: "draining", generation: 0, roles: ["worker"] });
    const answers = { "nodes.list": () => ({ nodes: [node(1), draining] }) };
    const { printed } = await runCommand("nodes list --extra", { answers });

    expect(printed).toMatch(/^NODE +GEN +NAME +ADDRESS/);
    expect(printed).toMatch(/^N1 +2 +node-1 .* Alive .* active +read-write +ready +all$/m);
    expect(printed).toMatch(/^N2 +- +node-2 .* Draining .* worker$/m);
  });

  test("are drained with progress until they are empty", async () => {
    const left = [
      [2, 4],
      [0, 4],
      [0, 4],
      [0, 1],
      [0, 0],
    ];
    let round = -1;
    const { exitCode, noted, printed, calls, pausesMs } = await runCommand("nodes drain node-2", {
      answers: {
        "nodes.list": () => {
          const [leaders = 0, replicas = 0] = left[Math.max(0, round++)] ?? [];
          return { nodes: [node(1), node(2, { leaders, replicas })] };
        },
        "nodes.setWorkerState": () => ({}),
        "config.get": () => ({ partitionCount: 8, replication: {}, weakness: "fewer nodes" }),
      },
    });

    expect(exitCode).toBe(0);
    expect(calls[1]?.request).toEqual({ nodeId: 2, workerState: "draining", force: false });
    expect(noted.split("\n")).toEqual([
      'N2 ("node-2"): 2 leaders, 4 replicas left',
      'N2 ("node-2"): 0 leaders, 4 replicas left',
      'N2 ("node-2"): 0 leaders, 1 replicas left',
      "Note: fewer nodes",
    ]);
    expect(printed).toBe('N2 ("node-2"): empty');
    expect(pausesMs).toHaveLength(4);
  });

  test("are not empty while the metadata needs their vote", async () => {
    const voter = node(2, { leaders: 0, replicas: 0, isVoteNeeded: true });
    const stopped = { isAlive: false, workerState: "draining" } as const;
    const down = [
      node(3, { isAlive: false }),
      node(4, stopped),
      node(5, { ...stopped, isVoteNeeded: true }),
    ];
    const answers = {
      "nodes.list": () => ({ nodes: [voter, ...down] }),
      "nodes.setWorkerState": () => ({}),
    };
    const { exitCode, printed } = await runCommand("nodes drain N2 --timeout 2s", { answers });

    expect(exitCode).toBe(1);
    expect(printed).toContain('metadata left. Start or remove N3 ("node-3"), N5 ("node-5"). Drain');
  });

  test("keep their vote while no other node has the role for one", async () => {
    const drained = { leaders: 0, replicas: 0, workerState: "draining" } as const;
    const nodes = [node(2, { ...drained, isVoteNeeded: true }), node(3, { roles: ["worker"] })];
    const answers = { "nodes.list": () => ({ nodes }), "nodes.setWorkerState": () => ({}) };
    const { exitCode, printed } = await runCommand("nodes drain N2 --timeout 2s", { answers });

    expect(exitCode).toBe(1);
    expect(printed).toContain("metadata left. Give another node the role metadata-server");
  });

  test("that do not become empty in time are left draining", async () => {
    const answers = { ...lists, "nodes.setWorkerState": () => ({}) };
    const { exitCode, printed } = await runCommand("nodes drain N2 --timeout 2s", { answers });

    expect(exitCode).toBe(1);
    expect(printed).toContain("Not empty after 2s");
  });

  test("are undrained, and drained without waiting", async () => {
    const answers = { ...lists, "nodes.setWorkerState": () => ({}) };
    const undrained = await runCommand("nodes undrain 1", { answers });
    const drained = await runCommand("nodes drain N3 --no-wait --force", { answers });

    expect(undrained.calls[1]?.request).toMatchObject({ nodeId: 1, workerState: "active" });
    expect(drained.calls[1]?.request).toMatchObject({ workerState: "draining", force: true });
    expect([undrained.exitCode, drained.exitCode]).toEqual([0, 0]);
  });

  test("get states, and being gone is asked about", async () => {
    const answers = {
      ...lists,
      "nodes.setStorageState": () => ({}),
      "nodes.setWorkerState": () => refuse("REPLICATION_UNSATISFIABLE", "too few"),
    };
    const gone = "nodes set-storage-state --nodes N1 --storage-state gone";

    expect(await runCommand(gone, { answers })).toMatchObject({ exitCode: 2 });
    expect(await runCommand(`${gone} --yes`, { answers })).toMatchObject({ exitCode: 0 });
    const refused = await runCommand("nodes set-worker-state 1 --worker-state disabled", {
      answers,
    });
    expect(refused.exitCode).toBe(1);
    expect(refused.noted).toContain(
      "too few\nREPLICATION_UNSATISFIABLE: Add nodes, choose fewer replicas",
    );
  });

  test("are named by id or by name, and never by what may be both", async () => {
    const answers = {
      "nodes.list": () => ({
        nodes: [
          node(1, { nodeName: "n3" }),
          node(3, { nodeName: "n1" }),
          node(2, { nodeName: "1" }),
        ],
      }),
      "nodes.setWorkerState": () => ({}),
    };
    const undrained = async (reference: string) => {
      const { calls, exitCode } = await runCommand(`nodes undrain ${reference}`, { answers });
      return { exitCode, nodeId: calls[1]?.request["nodeId"] };
    };

    expect(await undrained("n3")).toEqual({ exitCode: 0, nodeId: 1 });
    expect(await undrained("N3")).toEqual({ exitCode: 0, nodeId: 3 });
    expect(await undrained("N1")).toEqual({ exitCode: 0, nodeId: 1 });
    expect(await undrained("1")).toEqual({ exitCode: 1, nodeId: undefined });
    expect(await undrained("n2")).toEqual({ exitCode: 1, nodeId: undefined });
  });

  test("that the cluster does not have are refused", async () => {
    const { exitCode, noted } = await runCommand("nodes undrain N9", { answers: lists });

    expect(exitCode).toBe(1);
    expect(noted).toContain('no node "N9"');
  });
});

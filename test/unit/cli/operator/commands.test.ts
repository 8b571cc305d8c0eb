// Every command against a cluster that is a table of answers: what is asked for, what people and
// scripts see, and how the process ends.

import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import type { PartitionReply } from "#cluster";
import { CONDITION_KINDS } from "#core/conditions/condition-table";
import { type Call, node, partition, refuse, replica, runCommand, status } from "./fake-cluster.ts";

const nodes = [node(1), node(2), node(3)];
const lists = {
  "nodes.list": () => ({ nodes }),
  "partitions.list": () => ({ partitions: [partition(), partition({ partitionId: 1 })] }),
  "cluster.status": () => status(),
};

describe("finding a node", () => {
  const list = { answers: lists };

  test("addresses are tried in order", async () => {
    const silent = ["http://a:1"];
    const { exitCode, calls } = await runCommand("nodes list -s http://a:1,http://b:2,http://c:3", {
      ...list,
      silent,
    });

    expect(exitCode).toBe(0);
    expect(calls.map(({ address }) => address)).toEqual(["http://b:2"]);
  });

  test("a member is asked rather than a node that waits for a cluster", async () => {
    const { calls } = await runCommand("nodes list -s a:1,b:2", { ...list, waiting: ["a:1"] });

    expect(calls.map(({ address }) => address)).toEqual(["b:2"]);
  });

  test("it says of every address why nothing answered", async () => {
    const { exitCode, noted } = await runCommand("nodes list -s a:1,b:2", {
      silent: ["a:1", "b:2"],
    });

    expect(exitCode).toBe(1);
    expect(noted).toContain("a:1: nothing listens there\n  b:2: nothing listens there");
  });

  test("a node without a cluster says what to do", async () => {
    const { exitCode, noted } = await runCommand("nodes list -s a:1", { waiting: ["a:1"] });

    expect(exitCode).toBe(1);
    expect(noted).toContain('"stet cluster provision" creates one');
  });

  test("scripts get failures as JSON, too", async () => {
    const { noted } = await runCommand("nodes list --json -s a:1", { silent: ["a:1"] });

    expect(JSON.parse(noted)).toMatchObject({ error: { code: "UNREACHABLE" } });
  });
});

describe("confirmation", () => {
  const answers = { ...lists, "nodes.remove": () => ({}) };

  test("without a terminal nothing is done", async () => {
    const { exitCode, noted, calls } = await runCommand("nodes remove N2", { answers });

    expect(exitCode).toBe(2);
    expect(noted).toContain("add --yes");
    expect(calls.map(({ service }) => service)).toEqual(["nodes.list"]);
  });

  test.each([
    ["y", 0],
    ["YES", 0],
    ["", 1],
    ["no", 1],
  ])("the answer %j ends with %s", async (typed, exitCode) => {
    const outcome = await runCommand("nodes remove N2", { answers, typed: [typed] });

    expect(outcome.exitCode).toBe(exitCode);
    expect(outcome.calls.some(({ service }) => service === "nodes.remove")).toBe(exitCode === 0);
  });

  test("nodes remove has the --force that its refusal advises", async () => {
    const { calls } = await runCommand("nodes remove N2 -y --force", { answers });

    expect(calls.at(-1)?.request).toEqual({ nodeId: 2, force: true });
  });

  test("--yes is an answer", async () => {
    const { exitCode, calls } = await runCommand("nodes remove N2,node-3 -y", { answers });

    expect(exitCode).toBe(0);
    expect(calls.slice(1).map(({ request }) => request)).toEqual([{ nodeId: 2 }, { nodeId: 3 }]);
  });
});

describe("cluster provision", () => {
  const settings = { partitionCount: 8, nodeCopies: 2, zoneCopies: 1, expectedNodes: 3 };
  const answers = {
    "cluster.provision": () => ({ settings, nodeId: 1, clusterFingerprint: "99" }),
    "config.get": () => ({ version: 1, partitionCount: 8, replication: settings }),
  };
  const waiting = ["http://127.0.0.1:5122"];

  test("a dry run shows the settings and creates nothing", async () => {
    const outcome = await runCommand("cluster provision -n 8 -r 2 --dry-run", { answers, waiting });

    expect(outcome.exitCode).toBe(0);
    expect(outcome.printed).toContain("8  {node: 2}                 3");
    const requests = outcome.calls.map(({ request }) => request);
    expect(requests).toEqual([{ partitionCount: 8, nodeCopies: 2, zoneCopies: 1, isDryRun: true }]);
  });

  test("the chart's Job says that it has counted one pod", async () => {
    const script = { answers, waiting, variables: { POD_IS_SINGLE: "true" } };
    const { calls } = await runCommand("cluster provision -r 1 --yes", script);

    expect(calls.at(-1)?.request).toMatchObject({ nodeCopies: 1, isSingleMachine: true });
  });

  test("the cluster is created after the settings were shown", async () => {
    const outcome = await runCommand("cluster provision", { answers, waiting, typed: ["y"] });

    expect(outcome).toMatchObject({ exitCode: 0 });
    expect(outcome.noted).toContain("later takes a backup and a restore");
    expect(outcome.printed).toContain("Cluster 99 was created by node N1");
    expect(outcome.calls.map(({ request }) => request)).toEqual([{}]);
  });

  test("a replication over regions says how many it needs", async () => {
    const regional = { settings: { ...settings, zoneCopies: 2, regionCopies: 2 } };
    const { noted } = await runCommand("cluster provision --dry-run", {
      answers: { "cluster.provision": () => regional },
      waiting,
    });

    expect(noted).toContain("Note: 2 regions need nodes in 3");
  });

  test("a cluster that exists is fine unless it differs from what was asked for", async () => {
    const same = await runCommand("cluster provision -n 8 --yes", { answers });
    const other = await runCommand("cluster provision -r 3 --yes", { answers });

    expect(same.exitCode).toBe(0);
    expect(other.exitCode).toBe(1);
    expect(other.noted).toContain("exists already, with 8 partitions and replication {node: 2}");
  });
});

describe("cluster status", () => {
  const run = (words: string, reply = status()) =>
    runCommand(words, { answers: { "cluster.status": () => reply } });

  test("shows nodes, partitions and metadata", async () => {
    const { exitCode, printed } = await run("cluster status");

    expect(exitCode).toBe(0);
    expect(printed).toContain('Cluster "test" (77), 3 of 3 nodes alive');
    expect(printed).toMatch(/^N1:2 +node-1 +Alive +1 +0 +0 +1m 1s +http/m);
    expect(printed).toMatch(/PARTITIONS +LED +LEADERLESS +UNDER-REPLICATED +NO-QUORUM\n +1 +1 +0/);
    expect(printed).toContain("Metadata: led by N1 in term 2, voters N1,N2,N3");
    expect(printed).not.toContain("Problems");
  });

  test("ends with 1 when a partition has no leader, and names it", async () => {
    const { leaderNode: _, term: __, ...leaderless } = partition();
    const { exitCode, printed } = await run("cluster status", status({ partitions: [leaderless] }));

    expect(exitCode).toBe(1);
    const { meaning, action } = CONDITION_KINDS.PARTITION_WITHOUT_LEADER;
    expect(printed).toContain(`  Partition 0: ${meaning}\n    ${action}`);
  });

  test("prints every replica with --extra, and everything with --json", async () => {
    const extra = await run("cluster status --extra");
    const json = await run("cluster status --json");

    expect(extra.printed).toMatch(/ID +NODE +MODE +STATUS +TERM +APPLIED/);
    expect(JSON.parse(json.printed)).toMatchObject({ counts: { led: 1 }, outages: [] });
  });

  test("health is a word, and 0 only when nothing is wrong", async () => {
    const [first, ...others] = status().nodes;
    const down = { ...others[1], nodeId: 3, nodeName: "node-3", isAlive: false } as never;
    const weak = status({ nodes: [first as never, others[0] as never, down] });
    const { leaderNode: _, ...leaderless } = partition();

    expect(await run("cluster health")).toMatchObject({ exitCode: 0, printed: "healthy" });
    expect(await run("cluster health", weak)).toMatchObject({
      exitCode: 1,
      printed: 'degraded\n  Node N3 ("node-3") is down',
    });
    const weaker = status({ nodes: [first as never, { ...node(2), isAlive: false }, down] });
    expect((await run("cluster health", weaker)).printed).toContain('N3 ("node-3") are down');
    const out = await run("cluster health", status({ partitions: [leaderless] }));
    expect(out.printed).toMatch(/^unavailable\n {2}Partition 0: No leader/);
    const { metadata: _metadata, ...headless } = status();
    expect((await run("cluster health", headless)).printed).toContain("metadata has no leader");
  });
});

describe("partitions", () => {
  test("are listed replica by replica, in the order asked for", async () => {
    const behind = partition({ partitionId: 1 });
    const members = behind.members.map((member) =>
      member.nodeId === 3 ? { ...member, applied: 4 } : member,
    );
    const answers = {
      "partitions.list": () => ({ partitions: [partition(), { ...behind, members }] }),
    };
    const { printed } = await runCommand("partitions list --sort lag", { answers });
    const lines = printed.split("\n").map((line) => line.trim().split(/\s+/));

    expect(lines[0]).toEqual(
      "ID NODE MODE STATUS TERM APPLIED COMMIT MATCH LSN-LAG SNAPSHOT LAST REPLICA".split(" "),
    );
    expect(lines[1]).toEqual("1 N3 Voter Active 3 4 10 8 6 4 10 3".split(" "));
    expect(lines[2]).toEqual("0 N1 Leader Active 3 10 10 10 0 4 10 1".split(" "));
    expect(lines).toHaveLength(7);
  });

  test("that do not exist are refused", async () => {
    const { exitCode, noted } = await runCommand("partitions list 5", { answers: lists });

    expect(exitCode).toBe(1);
    expect(noted).toContain("no partition 5");
  });

  test("are moved by hand", async () => {
    const answers = { ...lists, "partitions.placement": () => ({ version: 9 }) };
    const set = await runCommand("partitions placement set 1 --nodes N3,node-1 -y", { answers });
    const frozen = await runCommand("part placement freeze 0-1", { answers });
    const shown = await runCommand("part placement show", { answers });

    expect(set.calls.at(-1)?.request).toEqual({ partitionId: 1, nodes: [3, 1] });
    expect(frozen.calls.map(({ request }) => request)).toEqual([
      { partitionId: 0, isFrozen: true },
      { partitionId: 1, isFrozen: true },
    ]);
    expect(shown.printed).toMatch(/^ 0 +N1,N2,N3 +- +no +no +yes$/m);
  });

  test("are pinned, and the leader is waited for", async () => {
    let looks = 0;
    const answers = {
      ...lists,
      "partitions.pin": () => ({}),
      "partitions.list": () => ({
        partitions: [partition({ leaderNode: ++looks < 3 ? 1 : 2 })],
      }),
    };
    const pinned = await runCommand("part lead pin 0 --node N2", { answers });
    const unpinned = await runCommand("part lead unpin 0,1", { answers });

    expect(pinned).toMatchObject({ exitCode: 0, pausesMs: [50, 50] });
    expect(pinned.printed).toBe('Partition 0 is pinned to N2 ("node-2"), which leads it');
    expect(unpinned.calls.map(({ request }) => request)).toEqual([
      { partitionId: 0, nodeId: null },
      { partitionId: 1, nodeId: null },
    ]);
  });

  test("that are not handed over end with 1", async () => {
    const answers = { ...lists, "partitions.transfer": () => ({ fromNode: 1, toNode: 2 }) };
    const { exitCode, printed } = await runCommand("part lead transfer 0 --node N2", { answers });

    expect(exitCode).toBe(1);
    expect(printed).toContain("still not led by N2");
  });

  test("are recovered only by somebody who accepts the loss and types the partition", async () => {
    const recoveredFrom = { nodeId: 1, lastIndex: 8 };
    const answers = {
      ...lists,
      "partitions.unsafeRecover": () => ({ partitionId: 1, recoveredFrom }),
    };
    const words = "partitions unsafe-recover 1 --survivors N1";
    const unaware = await runCommand(words, { answers });
    const mistyped = await runCommand(`${words} --accept-data-loss`, { answers, typed: ["yes"] });
    const done = await runCommand(`${words} --accept-data-loss`, { answers, typed: ["1"] });

    expect([unaware.exitCode, mistyped.exitCode, done.exitCode]).toEqual([2, 1, 0]);
    const services = mistyped.calls.map(({ service }) => service);
    expect(services).not.toContain("partitions.unsafeRecover");
    expect(done.calls.at(-1)?.request).toEqual({
      partitionId: 1,
      survivors: [1],
      acceptDataLoss: true,
    });
    expect(done.noted).toContain('on N2 ("node-2"), N3 ("node-3") must not come back');
  });

  describe("without a leader are recovered together", () => {
    const left = (ids: readonly number[]) =>
      [1, 2, 3].map((nodeId) => ({
        replicaId: nodeId,
        nodeId,
        ...(ids.includes(nodeId) ? replica({ replicaId: nodeId }) : {}),
      }));
    const lonely = (partitionId: number, ids: readonly number[]) => {
      const { leaderNode: _, ...rest } = partition({ partitionId, members: left(ids) });
      return rest as PartitionReply;
    };
    const nodes = [node(1), node(2, { isAlive: false }), node(3, { isAlive: false })];
    const partitions = [partition(), lonely(1, [1]), lonely(2, [1])];
    const answers = {
      "cluster.status": () => status({ nodes, partitions }),
      "partitions.unsafeRecover": ({ partitionId }: Record<string, unknown>) => ({
        partitionId,
        recoveredFrom: { nodeId: 1, lastIndex: 8 },
      }),
    };
    const words = "partitions unsafe-recover --all-leaderless --lost N2 node-3";
    const recoveries = ({ calls }: { readonly calls: readonly Call[] }) =>
      calls.filter(({ service }) => service === "partitions.unsafeRecover");

    test("after it was shown what is left, and agreed to", async () => {
      const refused = await runCommand(words, { answers, typed: ["y"] });
      const done = await runCommand(words, { answers, typed: ["lost"] });

      expect([refused.exitCode, recoveries(refused).length]).toEqual([1, 0]);
      expect(done.exitCode).toBe(0);
      expect(done.noted).toMatch(/^ +1 +N2,N3 +N1 +continues with the newest log/m);
      expect(recoveries(done).map(({ request }) => request)).toEqual(
        [1, 2].map((partitionId) => ({ partitionId, survivors: [1], acceptDataLoss: true })),
      );
      expect(done.printed).toContain('Partition 2 continues on N1 ("node-1"), from index 8');
    });

    test("and by scripts only with the consent written out", async () => {
      const unaware = await runCommand(`${words} --yes`, { answers });
      const aware = await runCommand(`${words} --yes --accept-data-loss`, { answers });

      expect([unaware.exitCode, aware.exitCode]).toEqual([2, 0]);
      expect([recoveries(unaware).length, recoveries(aware).length]).toEqual([0, 2]);
    });

    test("from a replica that was to leave, where nothing else is left", async () => {
      const places = [2, 3].map((nodeId) => ({ replicaId: nodeId, nodeId }));
      const moving = {
        ...lonely(1, [1]),
        replicas: places,
        leaving: [{ replicaId: 1, nodeId: 1 }],
      };
      const moved = { ...answers, "cluster.status": () => status({ nodes, partitions: [moving] }) };
      const done = await runCommand(words, { answers: moved, typed: ["lost"] });

      expect(recoveries(done).map(({ request }) => request)).toMatchObject([{ survivors: [1] }]);
    });

    test("but not while one that is not named lost may have more", async () => {
      const one = "partitions unsafe-recover --all-leaderless --lost N2 --accept-data-loss --yes";
      const { exitCode, noted, calls } = await runCommand(one, { answers });

      expect([exitCode, recoveries({ calls }).length]).toEqual([1, 0]);
      expect(noted).toContain('N3 ("node-3") has replicas, too, and does not answer');
    });

    test("but not without a node that answers", async () => {
      const wrong = "partitions unsafe-recover 1 --lost N1,N2,N3 --accept-data-loss --yes";
      const { exitCode, noted } = await runCommand(wrong, { answers });

      expect(exitCode).toBe(1);
      expect(noted).toContain('N1 ("node-1") answers, and has replicas: it is not lost');
    });

    test.each([
      "partitions unsafe-recover --lost N2",
      "partitions unsafe-recover 1 --all-leaderless --lost N2",
      "partitions unsafe-recover 1",
    ])("%s says too little or too much", async (mistake) => {
      expect(await runCommand(mistake, { answers })).toMatchObject({ exitCode: 2, calls: [] });
    });
  });
});

test("logs are shown with their leaders and with their replicas", async () => {
  const list = await runCommand("logs list", { answers: lists });
  const described = await runCommand("logs describe 1", { answers: lists });

  expect(list.printed).toMatch(/^ 0 +N1 +3 +5 +10 +10 +10 +0 +N1,N2,N3$/m);
  expect(described.printed).toContain("Log 1: keys 0 to 18446744073709551615, led by N1 in term 3");
  expect(described.printed).toMatch(/^N2 +2 +Voter +Active +replicate +5 +10 +10 +10 +9$/m);
});

describe("metadata", () => {
  test("documents are printed as values, JSON or base64", async () => {
    const text = (value: string) => ({ version: 1, base64: Buffer.from(value).toString("base64") });
    const documents: Readonly<Record<string, object>> = {
      nodes: { version: 2, base64: "AA==", value: { nodes: [] } },
      schema: text('{"a":1}'),
      bytes: text("{\u0000"),
    };
    const answers = {
      "metadata.get": ({ name }: Record<string, unknown>) =>
        documents[String(name)] ?? { name, version: 0 },
    };
    const get = async (words: string) => runCommand(`metadata get ${words}`, { answers });

    expect(JSON.parse((await get("nodes")).printed)).toEqual({ nodes: [] });
    expect(JSON.parse((await get("-k schema --json")).printed)).toMatchObject({ value: { a: 1 } });
    expect(JSON.parse((await get("bytes")).printed)).toEqual({ base64: "ewA=" });
    expect(await get("nothing")).toMatchObject({ exitCode: 1 });
    expect(await get("")).toMatchObject({ exitCode: 2 });
  });

  test("documents are replaced at a version, after their name was typed", async () => {
    const file = fileURLToPath(new URL("../../../../package.json", import.meta.url));
    const answers = { "metadata.put": () => ({ isWritten: true, version: 4 }) };
    const words = `metadata put nodes --version 3 --file ${file}`;
    const cancelled = await runCommand(words, { answers, typed: ["yes"] });
    const done = await runCommand(words, { answers, typed: ["nodes"] });
    const binary = await runCommand(`${words} --binary --dry-run`, { answers });

    expect(cancelled).toMatchObject({ exitCode: 1, calls: [] });
    expect(done).toMatchObject({ exitCode: 0, printed: '"nodes" is at version 4' });
    const request = { name: "nodes", version: 3, value: { name: "stet" }, isDryRun: false };
    expect(done.calls[0]?.request).toMatchObject(request);
    expect(binary.calls[0]?.request).toMatchObject({ base64: expect.any(String), isDryRun: true });
    const missing = await runCommand("metadata put nodes --version 3 --file /nowhere -y", {});
    expect(missing).toMatchObject({ exitCode: 2 });
  });

  test("names and members are listed", async () => {
    const answers = {
      ...lists,
      "metadata.list": ({ prefix }: Record<string, unknown>) => ({ names: [`${prefix}a`, "b"] }),
    };

    expect((await runCommand("metadata list", { answers })).printed).toBe("a\nb");
    const { printed } = await runCommand("metadata status", { answers });
    expect(printed).toMatch(/^N1 +Leader +- +N1,N2,N3 +10 +10 +3 +6 +4 +3 +10$/m);
  });
});

describe("config", () => {
  const answers = {
    "config.get": () => ({
      version: 1,
      partitionCount: 8,
      replication: { nodeCopies: 2, zoneCopies: 1 },
    }),
    "config.set": ({ nodeCopies, zoneCopies }: Record<string, unknown>) =>
      Number(nodeCopies) > 3
        ? refuse("REPLICATION_UNSATISFIABLE", "9 replicas need as many nodes")
        : { version: 2, replication: { nodeCopies, zoneCopies } },
  };

  test("is shown and changed", async () => {
    const shown = await runCommand("config get", { answers });
    const changed = await runCommand("config set -r 3 --yes", { answers });
    const same = await runCommand("config set -r 2", { answers });

    expect(shown.printed).toContain("replication     {node: 2}");
    expect(changed.printed).toBe("replication: {node: 2} -> {node: 3}");
    expect(changed.calls.at(-1)?.request).toEqual({ nodeCopies: 3, zoneCopies: 1, force: false });
    expect(same).toMatchObject({ exitCode: 0, printed: "Nothing changes" });
  });

  test("is not changed to what the nodes cannot keep, nor in what is fixed", async () => {
    const impossible = await runCommand("config set -r 9 --yes", { answers });
    const fixed = await runCommand("config set -n 16", { answers });

    expect(impossible).toMatchObject({ exitCode: 1 });
    expect(fixed).toMatchObject({ exitCode: 2 });
    expect(fixed.noted).toContain("8 partitions, which cannot be changed");
  });
});

test("snapshots end with 2 where nodes have no object store", async () => {
  const { exitCode, noted } = await runCommand("snapshots create", { answers: lists });
  const create = { "snapshots.create": () => ({ snapshots: [] }) };

  expect(exitCode).toBe(2);
  expect(noted).toContain("exports no snapshots");
  const restore = await runCommand("snapshots restore");
  expect(restore).toMatchObject({ exitCode: 2, calls: [] });
  expect(restore.noted).toContain('until "stet cluster resume"');
  expect(await runCommand("snapshots create 1,2 --min-lsn 7", { answers: create })).toMatchObject({
    exitCode: 0,
    calls: [{ request: { partitionIds: [1, 2], minIndex: 7 }, timeoutMs: 600_000 }],
  });
  const brief = await runCommand("snapshots create --request-timeout 2s", { answers: create });
  expect(brief.calls[0]?.timeoutMs).toBe(2_000);
});

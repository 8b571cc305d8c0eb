// Schedules that were declared together are found without reading all others.
import { expect, test, vi } from "vitest";
import { scheduleIdOf } from "#core/model/index";
import { FakeCluster } from "#fixtures/partition-cluster";
import { schedule } from "#fixtures/partition-commands";
import { createPartitionScanner } from "#runtime/partition/index";
import { PartitionTables } from "#runtime/partition-store/index";

test("every node finds the schedules of a set; its leader reads all of them only once", async () => {
  const cluster = await FakeCluster.start({ replicas: [1] });
  try {
    const { host } = cluster.node(1);
    const put = (name: string, set: string | undefined) => {
      const definition = schedule(name, { set });
      const request = { kind: "put-schedule", definition, expected: undefined } as const;
      return host.request(scheduleIdOf(name), request);
    };
    const membersOf = async (node: number, set: string) => {
      const names: string[] = [];
      for await (const page of createPartitionScanner(cluster.node(node).host).schedules({ set })) {
        names.push(...page.map(({ definition }) => definition.name));
      }
      return names.sort();
    };
    for (let i = 0; i < 20; i++) await put(`s${i}`, i % 10 === 0 ? "tens" : "others");
    expect(await membersOf(1, "tens")).toEqual(["s0", "s10"]);
    const reading = vi.spyOn(PartitionTables.prototype, "schedules");

    await put("s10", "others");
    await put("s11", "tens");
    await put("s0", undefined);
    await put("s20", "tens");

    expect(await membersOf(1, "tens")).toEqual(["s11", "s20"]);
    expect(reading).not.toHaveBeenCalled();
    expect(await membersOf(2, "tens")).toEqual(["s11", "s20"]);
  } finally {
    vi.restoreAllMocks();
    await cluster.close();
  }
});

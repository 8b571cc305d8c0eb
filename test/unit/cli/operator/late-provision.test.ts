import { expect, test } from "vitest";
import { refuse, runCommand } from "./fake-cluster.ts";

test("provision reports the cluster that another client has just created, once it has started", async () => {
  const waiting = ["http://a:5122"];
  const failures = ["SERVICE_UNKNOWN", "NOT_PROVISIONED"];
  const config = { partitionCount: 8, replication: { nodeCopies: 2, zoneCopies: 1 } };
  const answers = {
    // The node becomes a member right after the first probe.
    "cluster.provision": () => waiting.pop(),
    "config.get": () => (failures.length > 0 ? refuse(failures.shift() ?? "", "Early") : config),
  };

  const ended = await runCommand("cluster provision -s http://a:5122 -y", { waiting, answers });

  expect(ended).toMatchObject({
    exitCode: 0,
    printed: expect.stringContaining("exists already"),
  });
});

test("provision gives up on a member that does not start", async () => {
  const { noted, pausesMs } = await runCommand("cluster provision -y", {});

  expect(noted).toContain("still starting");
  expect(pausesMs).toHaveLength(29);
});

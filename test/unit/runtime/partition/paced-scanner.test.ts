import { expect, onTestFinished, test, vi } from "vitest";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { request } from "#fixtures/partition-commands";
import { createPacedScanner } from "#runtime/partition/index";

const CALLS = 50;

/** Scans on the leader, which meets the event after its first page. Resolves with the rows. */
async function scanThrough(event: (cluster: FakeCluster) => Promise<void>) {
  const cluster = await FakeCluster.start();
  onTestFinished(() => cluster.close());
  const { host } = cluster.node(1);
  for (let i = 0; i < CALLS; i++) {
    const id = idIn(0, `i${i}`);
    const asked = { kind: "append-invocation", request: request(id), mode: "call", fresh: true };
    await host.request(id, asked as never);
  }
  const pace = vi.fn().mockImplementationOnce(() => event(cluster));
  vi.spyOn(host.scans, "paceOf").mockReturnValueOnce(pace);
  const pages = createPacedScanner(host, "removed-deployments").invocations();
  return (await Array.fromAsync(pages)).flat();
}

test("a round goes on when another node takes the lead", async () => {
  expect(await scanThrough((cluster) => cluster.group(0).elect(2))).toHaveLength(CALLS);
});

test("a round fails when its replica leaves, since deleted rows would look like the end", async () => {
  const rows = scanThrough(async (cluster) => {
    await cluster.group(0).elect(2);
    cluster.group(0).leave(1);
    await cluster.node(1).host.removeStateMachine(0);
  });

  await expect(rows).rejects.toThrow("has left this node");
});

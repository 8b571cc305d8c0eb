// Method: the chart's containers as real processes. `make kubernetes` runs them on Kubernetes.
import { afterEach, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { ChartPods } from "./chart-pods.ts";

const READY = "Node is ready";
const LONG = { timeout: 300_000 };
let pods: ChartPods;

afterEach(() => pods.close());

/** Waits until all partitions have three voters, and the metadata too. */
function whenReplicated(): Promise<void> {
  return eventually(async () => {
    const status = JSON.parse(await pods.exec(0, "cluster status --json"));
    expect(status).toMatchObject({
      metadata: { voters: { length: 3 } },
      partitions: Array(12).fill({ replicas: { length: 3 }, isUnderReplicated: false }),
    });
  }, 500);
}

test(
  "pods that kubectl scale adds to the default chart join, and a removed one waits",
  LONG,
  async () => {
    pods = await ChartPods.install({});
    const first = pods.start(0);
    await first.whenSaid("Waiting for a cluster");
    const rolledBack = pods.run("Job", "");
    await rolledBack.whenSaid("this is a rollback");
    await pods.run("Job").whenSaid("was created");
    await first.whenSaid(READY);
    await eventually(() => pods.exec(0, "cluster health"), 500);

    pods.start(1);
    const third = pods.start(2);

    await whenReplicated();
    expect(await pods.exec(0, "config get")).toContain("{node: 2}");

    await third.end("SIGKILL");
    await eventually(() => pods.exec(0, "nodes remove stet-2 --yes"), 500);
    const removed = pods.start(2);
    await removed.whenSaid("kubectl delete pvc storage-stet-2");
    expect(await removed.end("SIGTERM")).toBe(0);
    expect(removed.output).not.toContain('"stack"');
  },
);

test(
  "a protected cluster's first pod that loses its volume waits for its peers, and rejoins",
  LONG,
  async () => {
    pods = await ChartPods.install({ replicaCount: 3, tls: { secretName: "stet-tls" } });
    await Promise.all([0, 1, 2].map((pod) => pods.start(pod).whenSaid("Waiting for a cluster")));
    expect(await pods.run("Job").whenEnded()).toBe(0);
    await whenReplicated();
    expect(await pods.run("Pod").whenEnded()).toBe(0);
    const token = (await pods.exec(0, "access create ops --role admin")).trim();
    await pods.killAll();
    pods.loseVolume(0);

    const empty = pods.start(0);
    await empty.whenSaid("Only if no node has a cluster");
    // Argo CD runs the Job again for each new image.
    const job = pods.run("Job");
    await job.whenSaid("Waiting for stet-1");
    pods.start(1);
    pods.start(2);

    await job.whenSaid("exists already");
    await empty.whenSaid(READY);
    const list = `access list --admin https://localhost:${pods.portsOf(0)[1]}`;
    expect(await eventually(() => pods.exec(0, `${list} --auth-token ${token}`))).toContain("ops");
    await expect(pods.exec(0, list)).rejects.toThrow("needs a token");
  },
);

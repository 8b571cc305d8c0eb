/** Scales as an operator does who has not read the manual, and then as one who has. */
import assert from "node:assert/strict";
import { readStatus } from "../calls/status.ts";
import { note, shell } from "../cluster/shell.ts";
import { chartOf, Installation, SMALL } from "../installation.ts";
import type { Plan } from "../plan.ts";
import { until } from "../until.ts";

export async function scale({ build }: Plan): Promise<void> {
  await using site = await Installation.open("scale");
  note("installing the default chart");
  await shell(`helm install stet ${chartOf(build)} ${SMALL} --wait`);
  const ledger = await site.openLedger();
  const first = site.pods.nodes();
  const scaleTo = (count: number) => shell(`kubectl scale statefulset/stet --replicas=${count}`);
  await ledger.during("kubectl scale from 1 to 3", async () => {
    await scaleTo(3);
    await site.untilReady(3);
    await assertOneCluster(site);
    await site.untilWhole(3);
  });
  await ledger.during("helm upgrade from 3 to 5", async () => {
    // Helm 4 asks before it takes a field back from kubectl.
    const flags = "--reuse-values --set replicaCount=5 --force-conflicts --wait";
    await shell(`helm upgrade stet ${chartOf(build)} ${flags}`);
    await site.untilWhole(5);
  });
  const downAndUp = async () => {
    await scaleTo(3);
    await until("two pods are gone", () => site.pods.nodes().length === 3);
    await scaleTo(5);
    await site.untilWhole(5);
  };
  await ledger.during("from 5 to 3 without a drain, and back", downAndUp, { mayFail: true });
  await ledger.during("from 5 to 3, with drain and removal", async () => {
    await site.stet("nodes drain stet-3 stet-4");
    await scaleTo(3);
    await site.untilWhole(3);
    await site.stet("nodes remove stet-3 stet-4 --yes");
  });
  site.assertNoCrash();
  await ledger.during("up again, onto the volume of a removed node", async () => {
    await scaleTo(4);
    await followAdvice(site, "stet-3");
    await site.untilWhole(4);
  });
  await assertOneCluster(site);
  site.assertUntouched(first);
}

async function assertOneCluster(site: Installation): Promise<void> {
  const asked = site.pods.nodes().map(({ name }) => readStatus(site.portOf(name, 9070)));
  const { size } = new Set((await Promise.all(asked)).map((each) => each.clusterFingerprint));
  assert.ok(size === 1, `There are ${size} clusters behind one Service`);
}

/** Runs the commands that a waiting pod logs. */
async function followAdvice(site: Installation, name: string): Promise<void> {
  const advice = await site.untilLogged(name, /kubectl delete [^"]+/);
  // The node ends once, when it learns of its removal.
  const { isRunning, isReady, restarts } = site.pods.get(name);
  assert.ok(isRunning && !isReady && restarts <= 1, `${name} does not wait`);
  note(`  ${name} advises: ${advice}`);
  await shell(advice);
}

/** Tries rollouts that go wrong, and what `podManagementPolicy: Parallel` makes of them. */
import { BROKEN_TAG } from "../cluster/images.ts";
import { cutOff } from "../cluster/network.ts";
import { note, shell } from "../cluster/shell.ts";
import { chartOf, Installation, SMALL } from "../installation.ts";
import type { Plan } from "../plan.ts";
import { until } from "../until.ts";

const GOOD_SETTING = `--set-string 'config=shutdown-timeout = "60s"'`;
const BAD_SETTING = `--set-string 'config=shutdown-timeout = "soon"'`;

export async function rollouts({ build }: Plan): Promise<void> {
  await using site = await Installation.open("rollouts");
  const chart = chartOf(build);
  await rollWhileNoneIsReady(site, `${chart} ${SMALL} --set replicaCount=3 ${GOOD_SETTING}`);
  const ledger = await site.openLedger();
  const [first, second] = [site.pods.get("stet-0"), site.pods.get("stet-1")];
  await ledger.during("a bad setting", () => site.breakLastPod(`${chart} ${BAD_SETTING}`));
  site.assertUntouched([first, second]);
  const restartFirst = async () => {
    await shell("kubectl delete pod stet-0");
    await site.untilReplaced(first);
  };
  await ledger.during("another pod restarts, with its old setting", restartFirst, {
    mayFail: true,
  });
  await ledger.during("helm rollback", async () => {
    await shell("helm rollback stet --wait");
    await site.untilWhole(3);
  });
  site.assertUntouched([second]);
  const roll = () => rollWhileOneIsDown(site);
  await ledger.during("a rollout while a pod is down", roll, { mayFail: true });
}

/** Kubernetes replaces only the last pod, so the reference says to delete the others. */
async function rollWhileNoneIsReady(site: Installation, values: string): Promise<void> {
  note("installing a bad image, and upgrading to a good one");
  await shell(`helm install stet ${values} --set image.tag=${BROKEN_TAG}`);
  await until("all pods fail", () => site.pods.nodes().filter((pod) => pod.restarts).length === 3);
  const before = site.pods.nodes();
  const last = site.pods.get("stet-2");
  await shell(`helm upgrade stet ${values}`);
  await site.untilReplaced(last, ({ isRunning }) => isRunning);
  await site.untilLogged("stet-2", /stet cluster provision/);
  const left = before.flatMap(({ name, uid }) => (site.pods.get(name).uid === uid ? name : []));
  note(`  Kubernetes leaves the bad image in: ${left.join(", ")}`);
  await site.deletePods(left);
  await site.untilWhole(3);
}

/** Kubernetes takes the last pod all the same. That costs the majority, and must cost no call. */
async function rollWhileOneIsDown(site: Installation): Promise<void> {
  const before = site.pods.nodes();
  const reconnect = await cutOff(site.pods.get("stet-0").address);
  await until("stet-0 is not ready", () => !site.pods.get("stet-0").isReady);
  const last = site.pods.get("stet-2");
  await shell("kubectl rollout restart statefulset/stet");
  await site.untilReplaced(last);
  note("  Kubernetes has replaced stet-2 while stet-0 was down");
  await reconnect();
  for (const pod of before) await site.untilReplaced(pod);
  await site.untilWhole(3);
}

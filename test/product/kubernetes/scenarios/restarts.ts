/** Restarts the pods of a healthy cluster, which neither callers nor alerts may notice. */
import { withLongCalls } from "../calls/steps.ts";
import { Alerts } from "../cluster/alerts.ts";
import { note, shell } from "../cluster/shell.ts";
import { Installation } from "../installation.ts";
import type { Plan } from "../plan.ts";

/** A step outlasts the pod's `preStop` by far, and fits into `shutdown-timeout`. */
const STEP_SECONDS = 25;

export async function restarts({ build }: Plan): Promise<void> {
  await using site = await Installation.open("restarts");
  const ledger = await site.installThree(build, "--wait");
  await shell("helm test stet");
  using alerts = new Alerts(build.folder, site.pods);
  await alerts.untilScraped(3);
  await ledger.during("deleting a pod while callers wait for long calls", async () => {
    const old = site.pods.get("stet-1");
    await withLongCalls(ledger.ingress, STEP_SECONDS, () => shell("kubectl delete pod stet-1"));
    const { startSeconds } = await site.untilReplaced(old);
    note(`  stet-1 is ready ${startSeconds} s after its start`);
  });
  await ledger.during("rolling restart", () =>
    site.roll("kubectl rollout restart statefulset/stet"),
  );
  const seconds = site.pods.nodes().map(({ startSeconds }) => startSeconds);
  note(`  the pods are ready ${seconds.join(", ")} s after their starts`);
  await alerts.untilScraped(3);
  await alerts.assertNoneFired();
  site.assertNoErrorLogged();
  site.assertNoCrash();
}

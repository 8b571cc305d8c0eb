/** Upgrades the chart and the image of the last release. */
import assert from "node:assert/strict";
import { PREVIOUS_TAG } from "../cluster/images.ts";
import { shell } from "../cluster/shell.ts";
import { chartOf, Installation, SMALL } from "../installation.ts";
import type { Plan } from "../plan.ts";

export async function upgrade({ build, previous }: Plan): Promise<void> {
  assert.ok(previous !== undefined);
  await using site = await Installation.open("upgrade");
  const ledger = await site.installThree(previous, `--set image.tag=${PREVIOUS_TAG}`);
  const listVolumes = () => shell("kubectl get pvc --output 'jsonpath={..volumeName}'");
  const volumes = await listVolumes();
  await ledger.during("helm upgrade", () =>
    site.roll(`helm upgrade stet ${chartOf(build)} ${SMALL} --set replicaCount=3`),
  );
  await ledger.during("finish-upgrade and helm test", async () => {
    await site.untilWhole(3);
    await site.stet("cluster finish-upgrade --yes");
    await shell("helm test stet");
  });
  assert.equal(await listVolumes(), volumes);
  site.assertNoCrash();
}

/** Runs two nodes in each pod, from an image that only its digest names. */
import { untilReplicated } from "../calls/status.ts";
import { nameByDigest } from "../cluster/images.ts";
import { note, shell } from "../cluster/shell.ts";
import { chartOf, Installation, SMALL } from "../installation.ts";
import type { Plan } from "../plan.ts";

export async function threads({ build }: Plan): Promise<void> {
  await using site = await Installation.open("threads");
  note("installing three pods of two nodes");
  const image = `--set image.tag=none,image.digest=${await nameByDigest(build.version)}`;
  const size = "--set replicaCount=3 --set-string 'config=worker.threads = 2'";
  await shell(`helm install stet ${chartOf(build)} ${SMALL} ${image} ${size} --wait`);
  const ledger = await site.openLedger();
  await ledger.during("replacing all three hosts", async () => {
    const before = site.pods.nodes();
    for (const { name } of before) await site.evictWithVolume(name);
    for (const pod of before) await site.untilReplaced(pod);
  });
  await untilReplicated(site.portOf("stet-0", 9070), 6);
  site.assertNoCrash();
}

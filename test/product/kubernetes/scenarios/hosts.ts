/** Acts as the upgrade of a node pool with local disks, which trusts the disruption budget. */
import assert from "node:assert/strict";
import { ask, type Port } from "../calls/port.ts";
import { countVotes, readStatus } from "../calls/status.ts";
import { limitNewPods, widenLink } from "../cluster/network.ts";
import { note } from "../cluster/shell.ts";
import { Installation } from "../installation.ts";
import type { Plan } from "../plan.ts";
import { until } from "../until.ts";

const OBJECT_BYTES = 500_000;

export async function hosts({ build, megabytes, copySeconds }: Plan): Promise<void> {
  await using site = await Installation.open("hosts");
  const ledger = await site.installThree(build);
  note(`storing ${megabytes} MB`);
  const digests = await callEachObject(ledger.ingress, megabytes, "fill");
  limitNewPods(Math.ceil((megabytes * 8e6) / copySeconds));
  try {
    await ledger.during("replacing all three hosts", async () => {
      for (const index of [0, 1, 2])
        await replace(site, `stet-${index}`, `stet-${(index + 1) % 3}`);
    });
  } finally {
    limitNewPods(undefined);
  }
  assert.deepEqual(await callEachObject(ledger.ingress, megabytes, "digest"), digests);
  await site.untilWhole(3);
  site.assertNoCrash();
}

async function replace(site: Installation, name: string, next: string): Promise<void> {
  const old = site.pods.get(name);
  await site.evictWithVolume(name);
  await site.untilReplaced(old, ({ isRunning }) => isRunning);
  await until(`the budget lets ${next} go`, () => site.evict(next, { isDryRun: true }));
  const status = await readStatus(site.portOf(name, 9070));
  const votes = countVotes(status, name);
  const share = `${votes} of ${status.partitions.length} partitions`;
  assert.ok(votes === status.partitions.length, `${next} may go while ${name} has ${share}`);
  const { address, startSeconds } = await site.untilReplaced(old);
  note(`  ${name} is ready with ${share}, ${startSeconds} s after its start`);
  await widenLink(address);
}

async function callEachObject(ingress: Port, megabytes: number, handler: string) {
  const digests: string[] = [];
  for (let key = 0; key * OBJECT_BYTES < megabytes * 1e6; key++)
    digests.push(await ask(ingress, `/Ballast/${key}/${handler}`, OBJECT_BYTES));
  return digests;
}

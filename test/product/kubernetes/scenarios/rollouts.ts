/** Tries rollouts that go wrong, and what `podManagementPolicy: Parallel` makes of them. */
import { BROKEN_TAG } from "../cluster/images.ts";
import { shell } from "../cluster/shell.ts";
import { chartOf, Installation } from "../installation.ts";
import type { Plan } from "../plan.ts";

const BAD_IMAGE = `--set image.tag=${BROKEN_TAG}`;
const BAD_SETTING = `--set-string 'config=shutdown-timeout = "soon"'`;

export async function rollouts({ build }: Plan): Promise<void> {
  await using site = await Installation.open("rollouts");
  const ledger = await site.installThree(build);
  const breakLastPod = async (flags: string) => {
    const last = site.pods.get("stet-2");
    await shell(`helm upgrade stet ${chartOf(build)} --reuse-values ${flags}`);
    await site.untilReplaced(last, ({ restarts }) => restarts >= 2);
  };
  const rollBack = async () => {
    await shell("helm rollback stet --wait");
    await site.untilWhole(3);
  };
  for (const [what, flags] of Object.entries({ image: BAD_IMAGE, setting: BAD_SETTING })) {
    await ledger.during(`a bad ${what}, and helm rollback`, async () => {
      const others = site.pods.nodes().slice(0, 2);
      await site.oneAtATime(() => breakLastPod(flags).then(rollBack));
      site.assertUntouched(others);
    });
  }
}

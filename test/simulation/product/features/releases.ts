/** Gradual releases. `release-scenes.ts` has the probes. */
import type { ReleaseList } from "#core/api-types/releases";
import { expectSuccess } from "../client.ts";
import type { Feature } from "../feature.ts";
import { jobOf } from "../job.ts";
import type { Run } from "../run.ts";
import {
  declareScenes,
  ENDINGS,
  expectHeldAfterRestore,
  expectSidesKept,
  isNewPath,
  NEW_URI,
  sceneHandlers,
} from "./release-scenes.ts";

export const RELEASE_FEATURES: readonly Feature[] = [
  {
    name: "gradual release",
    prepare: declareScenes,
    handlers: sceneHandlers,
    async setUp(run) {
      await run.administer("POST /deployments", { uri: NEW_URI, release: { percent: 50 } });
    },
    async probe(run) {
      const [release] = (await run.settle(run.administer<ReleaseList>("GET /stet/releases")))
        .releases;
      if (release === undefined) throw new Error("The release is gone");
      const { deployment_id: id, state, history } = release;
      if (state !== "running") {
        // Both sides have the same code, so only a call that holds up all others is a reason.
        const reason = `${history.at(-1)?.reason}`;
        if (reason.includes("holds up") && hasFailingBlocker(run)) return;
        throw new Error(`A release of the same code is ${state}: ${reason}`);
      }
      checkChildren(run);
      if (run.isRestored) await expectHeldAfterRestore(run, id);
      await expectSidesKept(run);
      const ending = run.random.pick(Object.keys(ENDINGS)) as keyof typeof ENDINGS;
      run.log(`the release ends by ${ending}`);
      await ENDINGS[ending](run, id);
      await run.settle(run.pause(500));
      const { lastPath } = await expectSuccess(run, jobOf("released"), "a call follows a release");
      if (isNewPath(lastPath) === (ending === "a promotion")) return;
      throw new Error(`After ${ending}, a new call goes to ${lastPath}`);
    },
  },
];

function hasFailingBlocker(run: Run): boolean {
  return [...run.calls.values()].some(
    ({ job, lastPath }) =>
      job.failure !== undefined && (job.group ?? job.key) !== undefined && isNewPath(lastPath),
  );
}

/** A parent that is restarted or restored is drawn anew, and its earlier child may run last. */
function checkChildren(run: Run): void {
  for (const { job, parent, lastPath } of run.isRestored ? [] : run.calls.values()) {
    if (parent === undefined || lastPath === undefined) continue;
    if (parent.operations.has("restart-as-new")) continue;
    if (isNewPath(lastPath) === isNewPath(parent.lastPath)) continue;
    throw new Error(`${job.name} runs at ${lastPath}, and its parent at ${parent.lastPath}`);
  }
}

/** Gradual releases. */
import { expectSuccess } from "../client.ts";
import type { Feature } from "../feature.ts";
import { jobOf } from "../job.ts";

export const RELEASE_FEATURES: readonly Feature[] = [
  {
    name: "gradual release",
    // Today, a release judges attempts, and may roll back good code whose calls fail by design.
    async setUp(run) {
      const release = { percent: 50, auto_rollback: false };
      await run.administer("POST /deployments", { uri: "http://handlers:9080/v2", release });
    },
    async probe(run) {
      type List = { readonly releases: readonly { readonly deployment_id: string }[] };
      const { releases } = await run.settle(run.administer<List>("GET /stet/releases"));
      const end = run.random.pick(["promote", "roll-back"]);
      await run.settle(
        run.administer(`POST /stet/releases/${releases[0]?.deployment_id}/${end}`, {}),
      );
      await run.settle(run.pause(500));
      const { lastPath } = await expectSuccess(run, jobOf("released"), "a call follows a release");
      if (lastPath?.startsWith("/v2/") === (end === "promote")) return;
      throw new Error(`After ${end}, a new call goes to ${lastPath}`);
    },
  },
];

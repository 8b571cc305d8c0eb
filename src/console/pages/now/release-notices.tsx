import type { ReleaseUpdate } from "#core/api-types/overview";
import { linkTo } from "../../frame/router.ts";
import { oneLine } from "../../model/format.ts";
import { Ago } from "../../parts/time.tsx";

/** Shows a notice for each release that is running or was recently rolled back. */
export function ReleaseNotices({ releases }: { readonly releases: readonly ReleaseUpdate[] }) {
  return releases.map(({ deployment_id: id, subject, state, percent, at, reason }) => (
    <p key={id} class="notice release-news users" data-state={STATES[state]}>
      <a href={linkTo(["deployments", id])}>
        <b>The release of {oneLine(subject)}</b>
      </a>{" "}
      {state === "running" ? (
        `takes ${percent} % of new calls.`
      ) : (
        <>
          was rolled back <Ago at={at} />
          {reason === undefined ? "." : `: ${oneLine(reason)}.`}
        </>
      )}
    </p>
  ));
}

const STATES = { running: "running", "rolled-back": "failed" } as const;

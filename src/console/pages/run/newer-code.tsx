import { useSignal } from "@preact/signals";
import type { ReplayReport } from "#core/api-types/replay-check";
import type { InvocationView } from "#core/api-types/views";
import { moveToDeployment } from "../../api/calls.ts";
import { getService, listDeployments, runReplayCheck } from "../../api/services.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo } from "../../frame/router.ts";
import { shortId } from "../../model/format.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { ReplayNotice, ReplayProblemNotice } from "../deployments/replay-check.tsx";

const EVERY_MS = 15_000;

/**
 * Returns the deployment that takes new calls of the run's service, and the release state of the
 * run's own deployment.
 */
async function findLatest({ service, deployment }: InvocationView, signal: AbortSignal) {
  const { deployment_id: latest } = await getService(service, signal);
  const all = latest === deployment ? [] : await listDeployments(signal);
  return { latest, release: all.find(({ id }) => id === deployment)?.release?.state };
}

/**
 * For an unfinished run on older or rolled-back code, offers a check of whether the latest
 * deployment could continue it.
 */
export function NewerDeploymentCheck({ run }: { readonly run: InvocationView }) {
  const { state } = useResource(
    `${run.service} ${run.deployment}`,
    (signal) => findLatest(run, signal),
    () => EVERY_MS,
  );
  const { latest, release } = state.value.value ?? {};
  // Offer no check if the run's deployment is the new side of a running gradual release. `latest`
  // is then the old side.
  if (latest === undefined || latest === run.deployment || release === "running") return null;
  const props = { run, deployment: latest, isRolledBack: release === "rolled-back" };
  // The `key` prop resets the replay check when steps are added, since its result is valid only for
  // the steps that it replayed.
  return <Check key={`${latest} ${run.step_count}`} {...props} />;
}

interface CheckProps {
  readonly run: InvocationView;
  readonly deployment: string;
  readonly isRolledBack: boolean;
}

function Check({ run, deployment, isRolledBack }: CheckProps) {
  const report = useSignal<ReplayReport | undefined>(undefined);
  const check = async (): Promise<void> => {
    report.value = await runReplayCheck({ deployment }, [run.id]);
  };
  const [problem] = report.value?.handlers[0]?.problems ?? [];
  const isFit = report.value?.calls === 1 && !report.value.unstarted && problem === undefined;
  const link = (
    <a class="mono" href={linkTo(["deployments", deployment])}>
      {shortId(deployment)}
    </a>
  );
  const isChecked = isFit || problem !== undefined;
  return (
    <section class="sheet newer-code" aria-label={isRolledBack ? "Rolled back" : "Newer code"}>
      <p role="status">
        {isChecked && <StateIcon state={isFit ? "succeeded" : "failed"} />}{" "}
        {isRolledBack && <b>The code of this run was rolled back. </b>}
        Deployment {link} {verdictOf(report.value, isRolledBack)} <ReplayNotice />
      </p>
      {isFit ? (
        <ActionButton
          key="move"
          name="Move it there"
          warning="It keeps its recorded steps."
          run={() => moveToDeployment(deployment, run)}
        />
      ) : (
        <ActionButton name="Check" run={check} />
      )}
      {problem !== undefined && <ReplayProblemNotice found={problem} />}
    </section>
  );
}

function verdictOf(report: ReplayReport | undefined, isRolledBack: boolean): string {
  const has = isRolledBack ? "takes the new calls" : "has newer code";
  if (report === undefined) return `${has}. Would it continue this run?`;
  if (report.failures > 0) return "would break this run.";
  if (report.calls > (report.unstarted ?? 0))
    return "would continue this run from where it stands.";
  return `was not checked: the run ${report.skipped > 0 ? "is too long" : "has no steps yet"}.`;
}

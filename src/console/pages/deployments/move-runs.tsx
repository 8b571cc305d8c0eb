import { useSignal } from "@preact/signals";
import {
  hasPassedAllCalls,
  REPLAY_SAMPLE_SIZE_MAX,
  type ReplayReport,
} from "#core/api-types/replay-check";
import { startOperation } from "../../api/operations.ts";
import { runReplayCheck } from "../../api/services.ts";
import { updateUrlQuery } from "../../frame/router.ts";
import { counted } from "../../model/format.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { ReplayNotice, ReplayReportView } from "./replay-check.tsx";

interface MoveRunsProps {
  readonly from: string;
  readonly count: number;
  /**
   * Maps each deployment to which runs would move to the services for which it has the newest code.
   */
  readonly successors: ReadonlyMap<string, readonly string[]>;
}

/**
 * Moves the runs of an old deployment to the newest code. A replay first checks whether they can
 * continue there, and the user may move them regardless.
 */
export function MoveRunsToNewestCode({ from, count, successors }: MoveRunsProps) {
  const reports = useSignal<readonly ReplayReport[]>([]);
  const check = async (): Promise<void> => {
    const found: ReplayReport[] = [];
    // Check one deployment after another: a node runs only two replay checks at a time.
    for (const [deployment, services] of successors) {
      const runs = { services, from_deployment: from, sample: REPLAY_SAMPLE_SIZE_MAX };
      found.push(await runReplayCheck({ deployment, ...runs }));
    }
    reports.value = found;
  };
  const move = async (): Promise<void> => {
    const words = `unfinished deployment:${from}`;
    const { id } = await startOperation({ verb: "resume", show: words, deployment: "latest" });
    reports.value = [];
    updateUrlQuery({ operation: id });
  };
  if (reports.value.length === 0)
    return (
      <>
        <ActionButton name="Move to the newest code…" run={check} /> <ReplayNotice />
      </>
    );
  const isSafe = reports.value.every(hasPassedAllCalls);
  return (
    <div class="notice moving" role="status">
      {reports.value.map((report, index) => (
        <ReplayReportView key={index} report={report} />
      ))}
      <p class="soft">
        Paused runs resume there. Running and failing ones have to be paused first.
      </p>
      <span ref={focusButton}>
        <ActionButton
          name={`Move ${counted(count, "run")}${isSafe ? "" : " anyway"}`}
          isGrave={!isSafe}
          run={move}
        />
      </span>
    </div>
  );
}

function focusButton(span: HTMLElement | null): void {
  span?.querySelector("button")?.focus();
}

import type { InvocationView, StepStats } from "#core/api-types/views";
import { streamNameOfTarget } from "#core/journal/called-stream";
import { linkTo, updateUrlQuery } from "../../frame/router.ts";
import {
  counted,
  escapeInvisible,
  formatDuration,
  oneLine,
  shortenIds,
} from "../../model/format.ts";
import type { Step } from "../../model/step.ts";
import { formatTime } from "../../parts/time.tsx";
import { FailedAttemptList } from "./attempts.tsx";
import { CompleteWaitForm } from "./complete-wait.tsx";
import type { StepLine } from "./lines.ts";
import { StepActions } from "./step-actions.tsx";
import { StepPayload } from "./step-payload.tsx";
import { StreamLink } from "./stream-link.tsx";

interface StepPanelProps {
  readonly run: InvocationView;
  /** The selected row of the step table, as it was at the time cursor's position. */
  readonly line: StepLine;
  /** The current steps of the run, regardless of the displayed time. */
  readonly steps: readonly Step[];
  readonly usual: StepStats | undefined;
}

/** Shows the details of the selected step, and its actions. */
export function StepPanel({ run, line, steps, usual }: StepPanelProps) {
  const { step, kind, name, attempts, wait } = line;
  const own = line.depth === 0 ? steps.find(({ index }) => index === step?.index) : undefined;
  const stream = streamNameOfTarget(step?.called);
  return (
    <aside class="sheet detail run-panel" aria-label="Chosen step">
      <p class="small soft">
        {statusOf(line)}
        <button
          type="button"
          class="plain"
          title="Esc"
          onClick={() => updateUrlQuery({ step: undefined })}
        >
          Close
        </button>
      </p>
      <h2 class="title users">
        <span class="soft">{kind}</span> {oneLine(shortenIds(name))}
      </h2>
      {step !== undefined && <Times step={step} failures={attempts.length} usual={usual} />}
      {wait?.kind === "awakeable" && <p class="mono users">{escapeInvisible(wait.awakeable)}</p>}
      {wait !== undefined && <CompleteWaitForm key={line.id} id={run.id} wait={wait} />}
      {step?.calledId !== undefined && (
        <p>
          <a href={linkTo(["invocations", step.calledId])}>Open the run that it called</a>
        </p>
      )}
      {stream !== undefined && <StreamLink stream={stream} caller={own && run} />}
      {step?.failure !== undefined && (
        <section data-state="failed">
          <h3 class="caption">Failed for good</h3>
          <p class="excerpt users">{escapeInvisible(step.failure)}</p>
        </section>
      )}
      {step !== undefined && (
        <div key={line.id}>
          <StepPayload id={line.runId} step={step} which="input" />
          <StepPayload id={line.runId} step={step} which="result" />
        </div>
      )}
      {own !== undefined && <StepActions key={own.index} run={run} step={own} steps={steps} />}
      {attempts.length > 0 && <FailedAttemptList attempts={attempts} />}
    </aside>
  );
}

function statusOf({ step, wait, state }: StepLine): string {
  if (step === undefined) return wait === undefined ? "Has not begun" : "What it waits for";
  if (state === undefined || step.endMs === undefined) return `Step ${step.index}, no result yet`;
  return `Step ${step.index}, recorded${step.kind === "run" ? ": it never runs again" : ""}`;
}

interface TimesProps extends Pick<StepPanelProps, "usual"> {
  readonly step: Step;
  readonly failures: number;
}

function Times({ step: { startMs, endMs, wakeAtMs }, failures, usual }: TimesProps) {
  return (
    <dl class="pairs">
      <dt>Began</dt>
      <dd>
        {formatTime(startMs, true)}
        {wakeAtMs !== undefined && `, until ${formatTime(wakeAtMs)}`}
      </dd>
      {endMs !== undefined && endMs > startMs && (
        <>
          <dt>Took</dt>
          <dd>
            {formatDuration(endMs - startMs)}
            {failures > 0 && (
              <span class="tone-failing">
                , with {counted(failures, "failed try", "failed tries")}
              </span>
            )}
          </dd>
        </>
      )}
      {usual !== undefined && (
        <>
          <dt>Usual</dt>
          <dd>
            {formatDuration(usual.median_ms)}; 95 % within {formatDuration(usual.p95_ms)}
          </dd>
        </>
      )}
    </dl>
  );
}

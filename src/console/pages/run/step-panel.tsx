import type { InvocationView, StepStats } from "#core/api-types/views";
import { streamNameOfTarget } from "#core/journal/called-stream";
import { linkTo } from "../../frame/router.ts";
import {
  counted,
  escapeInvisible,
  formatDuration,
  oneLine,
  shortenIds,
} from "../../model/format.ts";
import type { Step } from "../../model/step.ts";
import { Detail } from "../../parts/detail.tsx";
import { formatTime } from "../../parts/time.tsx";
import { FailedAttemptList, Stack } from "./attempts.tsx";
import { CompleteWaitForm } from "./complete-wait.tsx";
import { FanOutDetails } from "./fan-out.tsx";
import type { StepLine } from "./lines.ts";
import { StepActions } from "./step-actions.tsx";
import { GroupDetails, GroupParts } from "./step-group.tsx";
import { StepPayload } from "./step-payload.tsx";
import type { StreamLinker } from "./stream-link.tsx";

interface StepPanelProps {
  readonly run: InvocationView;
  /** The selected row of the step table, as it was at the time cursor's position. */
  readonly line: StepLine;
  /** The current steps of the run, regardless of the displayed time. */
  readonly steps: readonly Step[];
  readonly atMs: number | undefined;
  readonly close: () => void;
  readonly usual: StepStats | undefined;
  readonly linkToStream: StreamLinker;
}

/** Shows the details of the selected step, and its actions. */
export function StepPanel({ run, line, steps, usual, ...props }: StepPanelProps) {
  const { step, kind, name, attempts, wait } = line;
  const own =
    line.depth === 0 && !line.items ? steps.find(({ index }) => index === step?.index) : undefined;
  const stream = streamNameOfTarget(step?.called);
  const linkToStream = line.depth === 0 ? props.linkToStream : undefined;
  const { group } = step ?? {};
  const answer = step?.result && group?.approval?.chosen === undefined && group?.approval?.answer;
  const withPayloads = group === undefined ? step : answer || group.lead;
  return (
    <aside class="sheet detail run-panel" aria-label="Chosen step">
      <p class="small soft">
        {statusOf(line)}
        <button type="button" class="plain" title="Esc" onClick={props.close}>
          Close
        </button>
      </p>
      <h2 class="title users">
        <span class="soft">{kind}</span> {oneLine(shortenIds(name))}
      </h2>
      {kind === "fan-out" && step !== undefined && (
        <FanOutDetails
          key={`items ${line.id}`}
          line={line}
          atMs={props.atMs}
          isOver={run.ended_at !== null}
        />
      )}
      {step !== undefined && <Times step={step} failures={attempts.length} usual={usual} />}
      {step !== undefined && <GroupDetails step={step} linkToStream={linkToStream} />}
      {wait?.kind === "awakeable" && <p class="mono users">{escapeInvisible(wait.awakeable)}</p>}
      {wait !== undefined && <CompleteWaitForm key={line.id} id={run.id} wait={wait} />}
      {step?.calledId !== undefined && (
        <p>
          <a href={linkTo(["invocations", step.calledId])}>Open the run that it called</a>
        </p>
      )}
      {stream !== undefined && linkToStream !== undefined && (
        <p>
          <a href={linkToStream(stream)}>Open the stream</a>
        </p>
      )}
      {step?.failure !== undefined && (
        <section data-state="failed">
          <h3 class="caption">Failed permanently</h3>
          <p class="excerpt users">{escapeInvisible(step.failure)}</p>
          {step.stack && <Stack stack={step.stack} />}
        </section>
      )}
      {withPayloads !== undefined && kind !== "fan-out" && (
        <div key={line.id}>
          <StepPayload id={line.runId} step={withPayloads} which="input" />
          <StepPayload id={line.runId} step={withPayloads} which="result" />
        </div>
      )}
      {own !== undefined && <StepActions key={own.index} run={run} step={own} steps={steps} />}
      {attempts.length > 0 && <FailedAttemptList attempts={attempts} />}
      {group !== undefined && <GroupParts runId={line.runId} parts={group.parts} />}
    </aside>
  );
}

function statusOf({ step, wait, state, items, number }: StepLine): string {
  if (items !== undefined) return `${counted(items.length, "step")} in parallel`;
  if (step === undefined) return wait === undefined ? "Has not begun" : "What it waits for";
  // Commands take the index of the entry.
  const name =
    number === undefined ? `Entry ${step.index}` : `Step ${number} (entry ${step.index})`;
  if (state === undefined || step.endMs === undefined) return `${name}, no result yet`;
  const isOwnCode = step.kind === "run" || step.kind === "stream";
  return `${name}, recorded${isOwnCode ? ": it never runs again" : ""}`;
}

interface TimesProps extends Pick<StepPanelProps, "usual"> {
  readonly step: Step;
  readonly failures: number;
}

function Times({ step: { startMs, endMs, wakeAtMs }, failures, usual }: TimesProps) {
  return (
    <dl class="pairs">
      <Detail name="Began">
        {formatTime(startMs, true)}
        {wakeAtMs !== undefined && `, until ${formatTime(wakeAtMs)}`}
      </Detail>
      {endMs !== undefined && endMs > startMs && (
        <Detail name="Took">
          {formatDuration(endMs - startMs)}
          {failures > 0 && (
            <span class="tone-failing">
              , with {counted(failures, "failed try", "failed tries")}
            </span>
          )}
        </Detail>
      )}
      {usual !== undefined && (
        <Detail name="Usual">
          {formatDuration(usual.median_ms)}; 95 % within {formatDuration(usual.p95_ms)}
        </Detail>
      )}
    </dl>
  );
}

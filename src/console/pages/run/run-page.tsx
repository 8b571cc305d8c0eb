import { useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import type { HandlerStepStats, InvocationView } from "#core/api-types/views";
import { findExampleInvocation, getTiming, type Journal } from "../../api/run.ts";
import { copyText } from "../../frame/copy.ts";
import { moveFocus } from "../../frame/focus.ts";
import { useShortcuts } from "../../frame/keys.ts";
import { currentView, goBack, linkTo, navigate, updateUrlQuery } from "../../frame/router.ts";
import { toggle } from "../../frame/toggle.ts";
import { counted, formatCount } from "../../model/format.ts";
import { isOwnStep, type Step } from "../../model/step.ts";
import { groupSteps } from "../../model/step-groups.ts";
import { partsOf } from "../../model/step-parts.ts";
import { findUsualStepTiming } from "../../model/usual.ts";
import { LoadStatus } from "../../parts/sentence.tsx";
import { CompareTable, NO_RUN_TO_COMPARE } from "./compare-table.tsx";
import { FlameChart } from "./flames.tsx";
import { type FollowedRun, useRun } from "./follow-run.ts";
import { ServiceHandlerStats } from "./handler-context.tsx";
import { type StepLine, stepLineAtTime } from "./lines.ts";
import { NewerDeploymentCheck } from "./newer-code.tsx";
import { PlainTextRunView } from "./plain-run.tsx";
import { openRerunForm } from "./run-actions.tsx";
import { RunCards } from "./run-cards.tsx";
import { RunDetails } from "./run-details.tsx";
import { RunHeading } from "./run-heading.tsx";
import { useRunResource } from "./run-resource.ts";
import { useStepLines } from "./step-lines.ts";
import { StepPanel } from "./step-panel.tsx";
import { StepTable } from "./step-table.tsx";
import { useStreamLinker } from "./stream-link.tsx";
import { OverviewStrip, type VisibleTimeRange } from "./strip.tsx";
import { type TimeCursor, useTimeCursor } from "./time-line.tsx";

/** A run with fewer steps gets no overview strip, which would add nothing to the step table. */
const STRIP_STEPS_MIN = 30;
/**
 * A step table with at most this many rows counts as short: it is less tall than the details panel
 * beside it.
 */
const FEW_LINES_MAX = 7;

/** The page of one run: its steps so far, its current status, and what it waits for. */
export function RunPage({ id }: { readonly id: string }) {
  const { run, journal, example, problem } = useRun(id).value;
  if (run === undefined || journal === undefined) {
    return <LoadStatus problem={problem} waitsFor="the run" isPage />;
  }
  if (currentView.value.query.has("plain")) return <PlainTextRunView run={run} journal={journal} />;
  return (
    <>
      <LoadStatus problem={problem} />
      <Run key={run.id} run={run} journal={journal} example={example} />
    </>
  );
}

function Run({ run, journal, example }: Pick<StepsProps, "run" | "journal" | "example">) {
  const { value: timing } = useRunResource(run, getTiming);
  const travel = useTimeCursor(journal);
  const { query } = currentView.value;
  const { steps, next } = journal;
  const other = query.get("with");
  const grouped = useMemo(() => groupSteps(steps, run), [steps]);
  useRunKeys(run);
  const hasNoSteps = run.step_count === 0 || journal.isHidden;
  const canMove = run.ended_at === null && run.deployment !== null && run.state !== "queued";
  return (
    <>
      <RunHeading run={run} timing={timing} steps={grouped} />
      {canMove && !run.missing_code && <NewerDeploymentCheck run={run} />}
      {next !== null && (
        <p class="notice">
          The journal is too long to show in full: after entry {formatCount(next)}, only the steps
          around its failure or its end follow.
        </p>
      )}
      {journal.isHidden && (
        <p class="notice">
          Your role sees no payloads: steps, input, result and state are left out.
        </p>
      )}
      {grouped !== steps && !query.has("flames") && other === null && (
        <RawSwitch grouped={grouped} />
      )}
      <div class="run-body">
        {hasNoSteps ? null : query.has("flames") ? (
          <FlameChart run={run} steps={steps} />
        ) : other !== null ? (
          <CompareTable run={run} steps={steps} other={other} />
        ) : (
          <Steps
            run={run}
            journal={journal}
            grouped={grouped}
            example={example}
            travel={travel}
            usual={timing?.usual}
          />
        )}
        <RunCards run={run} journal={journal} timing={timing} atMs={travel.atMs}>
          {hasNoSteps && <RunDetails run={run} journal={journal} />}
        </RunCards>
      </div>
      {steps.length < STRIP_STEPS_MIN && <ServiceHandlerStats run={run} />}
    </>
  );
}

interface StepsProps {
  readonly run: InvocationView;
  readonly journal: Journal;
  /** The journal's steps, with the calls of built-in services joined to what they serve. */
  readonly grouped: readonly Step[];
  readonly example: FollowedRun["example"];
  readonly usual: HandlerStepStats | null | undefined;
  readonly travel: TimeCursor;
}

function Steps({ run, journal, grouped, example, usual, travel }: StepsProps) {
  const isRaw = currentView.value.query.has("raw");
  const steps = isRaw ? journal.steps : grouped;
  const linkToStream = useStreamLinker(run, journal.steps);
  const shown = useSignal<VisibleTimeRange>({ from: undefined, to: undefined });
  const unfolds = useSignal(false);
  const rows = useStepLines(run, journal, steps, example?.steps);
  const { lines, chosen, isFiltered } = rows;
  const choose = (index: number): void => updateUrlQuery({ step: lines[index]?.id });
  useShortcuts([
    {
      key: "t",
      does: "fold idle time, or show it",
      run: () => toggle(unfolds),
    },
  ]);
  const line = lines[chosen];
  const count = isFiltered ? steps.length : rows.ownCount;
  const areFew = count <= FEW_LINES_MAX && !isFiltered;
  return (
    <>
      {Math.min(count, steps.length) >= STRIP_STEPS_MIN && (
        <OverviewStrip steps={steps} shown={shown} onPick={(step) => choose(lineOf(lines, step))} />
      )}
      {isFiltered && (
        <p class="soft">
          {lines.length} of {steps.length} steps are shown.{" "}
          <a href={linkTo(["invocations", run.id])}>Show all</a>
        </p>
      )}
      <div class={`split run-split ${areFew ? "few-steps" : ""}`}>
        <StepTable
          run={run}
          lines={lines}
          chosen={chosen}
          choose={choose}
          revealed={rows.revealed}
          unfold={rows.flip}
          folds={!unfolds.value}
          exampleId={example?.id}
          usual={usual}
          travel={travel}
          linkToStream={linkToStream}
          onShown={(from, end) => {
            shown.value = { from: lines[from]?.step?.startMs, to: lines[end - 1]?.step?.endMs };
          }}
        />
        {line === undefined ? (
          <RunDetails run={run} journal={{ ...journal, steps }} />
        ) : (
          <StepPanel
            run={run}
            line={stepLineAtTime(line, travel.atMs)}
            atMs={travel.atMs}
            close={rows.close}
            steps={steps}
            linkToStream={linkToStream}
            usual={line.depth === 0 ? findUsualStepTiming(usual, line.step) : undefined}
          />
        )}
      </div>
    </>
  );
}

/** Says how the rows relate to the run's count of steps, and switches between the two. */
function RawSwitch({ grouped }: Pick<StepsProps, "grouped">) {
  const isRaw = currentView.value.query.has("raw");
  const flip = () => updateUrlQuery({ raw: isRaw ? undefined : "yes" });
  useShortcuts([{ key: "e", does: "every step as it is recorded, or joined", run: flip }]);
  const rows = grouped.filter(isOwnStep);
  const steps = rows.flatMap(partsOf).filter(isOwnStep);
  const counts = `${counted(steps.length, "step")} in ${counted(rows.length, "row")}`;
  return (
    <p class="small soft raw-switch">
      {isRaw
        ? "Every step is shown as it is recorded."
        : `${counts}: a permit, a streamed step or an approval is one row.`}{" "}
      <button type="button" class="plain" title="e" onClick={flip}>
        {isRaw ? "Join them" : "Show every step"}
      </button>
    </p>
  );
}

/** Registers the shortcuts for a run that do not depend on the selected step. */
function useRunKeys(run: InvocationView): void {
  useShortcuts([
    { key: "Escape", does: "back", run: leave },
    ...(run.ended_at === null
      ? []
      : [{ key: "r", does: "run it again", run: () => openRerunForm(run.id) }]),
    {
      key: "c",
      does: "compare with the last run that succeeded",
      run: () => void compare(run),
    },
    {
      key: "v",
      does: "show it with all that it called, as flames",
      run: () => updateUrlQuery({ flames: "yes", step: undefined }),
    },
    { key: "y", does: "copy the link", run: () => void copyText(location.href) },
    {
      key: ".",
      does: "go to the actions; Tab selects the next",
      run: () => moveFocus(".tools .buttons button"),
    },
    ...(run.called_by === null
      ? []
      : [{ key: "p", does: "go to the caller", run: () => navigate(callerOf(run)) }]),
  ]);
}

/**
 * Opens the comparison of this run with the run from which it was restarted, or else with the
 * handler's last successful run.
 */
async function compare(run: InvocationView): Promise<void> {
  const origin = run.restarted_from === run.id ? null : run.restarted_from;
  const found = origin ?? (await findExampleInvocation(run, new AbortController().signal));
  const other = found === undefined || found === "later" ? NO_RUN_TO_COMPARE : found;
  updateUrlQuery({ with: other, step: undefined, flames: undefined }, false);
}

/** Handles Escape: clears the selection on the page, or leaves the page if nothing is selected. */
function leave(): void {
  const chosen = ["step", "at", "again", "with", "pair"];
  if (!chosen.some((name) => currentView.peek().query.has(name))) goBack(linkTo(["invocations"]));
  else updateUrlQuery(Object.fromEntries(chosen.map((name) => [name, undefined])));
}

function callerOf(run: InvocationView): string {
  return linkTo(["invocations", run.called_by?.id ?? ""]);
}

/** Returns the index of a step's row, or of the next row if the step is hidden. */
function lineOf(lines: readonly StepLine[], wanted: Step): number {
  const own = lines.findIndex(({ step }) => step === wanted);
  if (own >= 0) return own;
  const after = lines.findIndex(({ step }) => step !== undefined && step.startMs >= wanted.startMs);
  return after < 0 ? lines.length - 1 : after;
}

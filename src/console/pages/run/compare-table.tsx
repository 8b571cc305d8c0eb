import { useMemo } from "preact/hooks";
import type { InvocationView } from "#core/api-types/views";
import { getInvocation, getWholeJournal } from "../../api/run.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, updateUrlQuery } from "../../frame/router.ts";
import { compareSteps, type StepPair, splitAroundDifference } from "../../model/compare-steps.ts";
import { formatDuration, oneLine, shortenIds } from "../../model/format.ts";
import type { Step } from "../../model/step.ts";
import { isSlowerThanUsual } from "../../model/usual.ts";
import { Meter } from "../../parts/meter.tsx";
import { VirtualRows } from "../../parts/rows.tsx";
import { LoadStatus, SentenceLine } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { formatTime } from "../../parts/time.tsx";

import { ComparedStepValues } from "./pair-values.tsx";

interface CompareTableProps {
  readonly run: InvocationView;
  readonly steps: readonly Step[];
  /** The id of the run to compare with. */
  readonly other: string;
}

/** Used instead of an id if no run was found to compare with. */
export const NO_RUN_TO_COMPARE = "none";
const EVERY_MS = 3_000;
/**
 * The number of characters kept before a difference, so that the difference is visible in a narrow
 * cell.
 */
const LEAD_IN = 16;

async function load(id: string, signal: AbortSignal) {
  if (id === NO_RUN_TO_COMPARE) return null;
  const [run, journal] = await Promise.all([
    getInvocation(id, signal),
    getWholeJournal(id, signal),
  ]);
  return { run, journal };
}

/** Compares two runs side by side, and shows where they first differ. */
export function CompareTable({ run, steps, other }: CompareTableProps) {
  const { state } = useResource(
    other,
    (signal) => load(other, signal),
    (found) => (found?.run.ended_at === null ? EVERY_MS : undefined),
  );
  const { value, problem } = state.value;
  const pairs = useMemo(
    () => (value ? compareSteps(steps, value.journal.steps) : []),
    [steps, value],
  );
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="the other run" />;
  const alone = (
    <button
      type="button"
      title="Esc"
      onClick={() => updateUrlQuery({ with: undefined, pair: undefined })}
    >
      This run alone
    </button>
  );
  if (value === null || value.journal.steps.length === 0) {
    const why = value ? "The steps of the other run are not kept" : "No other run has succeeded";
    return (
      <p class="sheet empty">
        {why}, so there is nothing to compare. {alone}
      </p>
    );
  }
  const first = pairs.findIndex(({ isSame }) => !isSame);
  const chosen = Number(currentView.value.query.get("pair") ?? first);
  const mostMs = pairs.reduce((most, each) => Math.max(most, took(each.left), took(each.right)), 1);
  const { strong, rest, tone } = describe(pairs[first], steps);
  const pair = pairs[chosen];
  return (
    <>
      <div class="heading compared-head">
        <SentenceLine strong={strong} rest={rest + describeTimes(pairs)} tone={tone} />
        {alone}
      </div>
      <VirtualRows
        label="Both runs"
        class="compared"
        rows={pairs}
        height={34}
        headHeight={34}
        chosen={chosen}
        choose={(_, index) => updateUrlQuery({ pair: String(index) })}
        head={
          <>
            <span>Step</span>
            <span>
              <StateIcon state={run.state} /> This run
            </span>
            <span class="number">{tookAll(run)}</span>
            <span>
              <StateIcon state={value.run.state} />{" "}
              <a href={linkTo(["invocations", other])}>
                The run of {formatTime(value.run.created_at)}
              </a>
            </span>
            <span class="number">{tookAll(value.run)}</span>
          </>
        }
        row={(pair) => <PairRow pair={pair} mostMs={mostMs} />}
      />
      {pair !== undefined && <ComparedStepValues pair={pair} ids={[run.id, other]} />}
    </>
  );
}

function took(step: Step | undefined): number {
  return step?.endMs === undefined ? 0 : step.endMs - step.startMs;
}

function tookAll({ started_at: start, ended_at: end }: InvocationView): string {
  return start && end ? `${formatDuration(Date.parse(end) - Date.parse(start))} in all` : "";
}

/** Names the step whose duration differs most between the two runs. */
function describeTimes(pairs: readonly StepPair[]): string {
  const gap = ({ left, right }: StepPair) =>
    left?.endMs && right?.endMs ? Math.abs(took(left) - took(right)) : 0;
  const most = pairs.reduce((best, pair) => (gap(pair) > gap(best) ? pair : best), NO_PAIR);
  const { left, right } = most;
  if (left === undefined) return "";
  const [here, there] = [left, right].map((step) => formatDuration(took(step)));
  return ` The times differ most at ${nameOf(left)}: ${here} here, ${there} there.`;
}

const NO_PAIR: StepPair = { left: undefined, right: undefined, isSame: true };

function nameOf({ kind, name }: Pick<Step, "kind" | "name">): string {
  return name === "" ? `the ${kind}` : `${kind} “${oneLine(shortenIds(name), 60)}”`;
}

function describe(pair: StepPair | undefined, steps: readonly Step[]) {
  const tone = "plain" as const;
  if (pair === undefined) {
    const isCut = steps.some((each) =>
      [each.input, each.result].some((it) => it?.isWhole === false),
    );
    const rest = isCut
      ? " in the steps, or in how their values begin. Select a step to compare all of a value."
      : ": both did the same.";
    return { strong: "No difference", rest, tone };
  }
  const { left, right } = pair;
  const step = nameOf(left ?? right ?? { kind: "", name: "" });
  const rest = ` at ${step}${left && right ? "" : ", which only one has"}.`;
  return { strong: "They differ first", rest, tone };
}

function PairRow({ pair, mostMs }: { readonly pair: StepPair; readonly mostMs: number }) {
  const { left, right, isSame } = pair;
  const { kind, name } = left ?? right ?? { kind: "", name: "" };
  return (
    <>
      <span class="users">
        <span class="soft">{kind}</span> <b>{oneLine(shortenIds(name), 100)}</b>
      </span>
      <Side step={left} other={right} isSame={isSame} mostMs={mostMs} />
      <Side step={right} other={left} isSame={isSame} mostMs={mostMs} />
    </>
  );
}

interface SideProps {
  readonly step: Step | undefined;
  readonly other: Step | undefined;
  readonly isSame: boolean;
  readonly mostMs: number;
}

function textOf(step: Step | undefined): string {
  return oneLine(step?.failure ?? step?.result?.text ?? step?.input?.text ?? "", 200);
}

function Side({ step, other, isSame, mostMs }: SideProps) {
  const [same, differs, sameAgain] = splitAroundDifference(textOf(step), textOf(other));
  const isSlower = other?.endMs !== undefined && isSlowerThanUsual(took(step), took(other));
  return (
    <>
      {step === undefined ? (
        <span class="soft">not there</span>
      ) : (
        <span class={`mono users ${isSame ? "soft" : ""}`}>
          {differs !== "" && same.length > 2 * LEAD_IN ? `…${same.slice(-LEAD_IN)}` : same}
          {differs !== "" && <mark>{differs}</mark>}
          {sameAgain}
        </span>
      )}
      <span class={`took ${isSlower ? "slow" : "soft"}`}>
        <Meter part={took(step) / mostMs} state={isSlower ? "failing" : "running"} />
        {step && step.endMs === undefined ? "open" : took(step) > 0 && formatDuration(took(step))}
      </span>
    </>
  );
}

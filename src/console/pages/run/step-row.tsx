import type { HandlerStepStats } from "#core/api-types/views";
import { verbOfAttempt } from "#core/journal/describe-attempt";
import { moveFocus } from "../../frame/focus.ts";
import { linkTo } from "../../frame/router.ts";
import type { TimeAxis, TimeInterval } from "../../model/axis.ts";
import { formatDuration, oneLine, shortenCallTarget, shortenIds } from "../../model/format.ts";
import { parsePayloadNameValues } from "../../model/payload-pairs.ts";
import { printTarget } from "../../model/read-steps.ts";
import { shownValueOf } from "../../model/step.ts";
import { findUsualStepTiming, isSlowerThanUsual } from "../../model/usual.ts";
import { StateIcon } from "../../parts/state-icon.tsx";
import { NameValuePairs } from "../invocations/about.tsx";
import { FanOutResult } from "./fan-out.tsx";
import { type StepLine, stepLineAtTime } from "./lines.ts";
import { approvalOutcomeOf, GroupNotes } from "./step-group.tsx";
import type { StreamLinker } from "./stream-link.tsx";

const BAR_PIXELS_MIN = 3;
const INDENT_PIXELS = 16;
/** The number of characters available for the name of a call's target. */
const NAME_CHARACTERS = 28;
/**
 * A failed attempt is marked with a cross on the step's bar only if the next failed attempt is more
 * than this many pixels away.
 */
const CROSS_PIXELS = 8;
const RECORDED = "Its result is recorded: this step will never run again";

interface StepRowProps {
  readonly line: StepLine;
  readonly axis: TimeAxis;
  readonly unfold: (line: StepLine) => void;
  readonly nowMs: number;
  readonly isOver: boolean;
  /**
   * The past time that the page shows, or undefined for the present. `lineX` is the position of the
   * time cursor, in pixels.
   */
  readonly atMs: number | undefined;
  readonly lineX: number;
  readonly usual: HandlerStepStats | null | undefined;
  /**
   * The id of the earlier run from which the predicted steps are taken. Set only on the first row
   * of a predicted step.
   */
  readonly lastTime: string | undefined;
  readonly linkToStream: StreamLinker;
}

export function StepRow(props: StepRowProps) {
  const { line, axis, unfold, nowMs, atMs, lineX, usual, lastTime } = props;
  const then = stepLineAtTime(line, atMs);
  const { step, kind, name, depth, repeats } = line;
  const stretch = stepTimeInterval(line, nowMs);
  const isRecorded = then.step?.endMs !== undefined && (kind === "run" || kind === "stream");
  // The usual time of a step does not include its wait for a permit.
  const workedMs = stretch === undefined ? 0 : stretch.endMs - workStartOf(line, stretch);
  const isSlower =
    repeats === undefined &&
    isSlowerThanUsual(workedMs, findUsualStepTiming(usual, step)?.median_ms);
  const linkToStream = depth === 0 ? props.linkToStream : undefined;
  return (
    <>
      <span class="number small soft">{line.number}</span>
      <span
        class={`step ${then.state === undefined ? "expected" : ""}`}
        style={{ paddingLeft: `${(depth + (line.fanOutId ? 1 : 0)) * INDENT_PIXELS}px` }}
      >
        {then.state === undefined ? <i class="mark" /> : <StateIcon state={then.state} />}
        <span class="kind soft">{kind}</span>
        <b class={`users ${isRecorded ? "stands" : ""}`} title={isRecorded ? RECORDED : name}>
          {step?.called === undefined || kind === "fan-out"
            ? oneLine(shortenIds(name), 120)
            : printTarget(shortenCallTarget(step.called, NAME_CHARACTERS))}
        </b>
        {repeats !== undefined && <span class="soft"> × {repeats}</span>}
        {step?.calledId !== undefined && kind !== "fan-out" && (
          <button type="button" class="plain" tabIndex={-1} title="→" onClick={() => unfold(line)}>
            steps
          </button>
        )}
      </span>
      <span class="result users">
        {kind === "fan-out" && then.step !== undefined ? (
          <FanOutResult key={line.id} line={then} atMs={atMs} isOver={props.isOver} />
        ) : (
          <Result line={then} lastTime={lastTime} />
        )}
      </span>
      <span class="lane">
        {stretch !== undefined && <Bar line={line} stretch={stretch} axis={axis} />}
        {line.state !== undefined && <i class="then" style={{ left: `${lineX}px` }} />}
      </span>
      <span
        class={`number ${isSlower ? "slow" : "soft"}`}
        title={isSlower ? "Slower than usual" : ""}
      >
        {tookOf(line, stretch)}
      </span>
      {then.step !== undefined && <GroupNotes step={then.step} linkToStream={linkToStream} />}
    </>
  );
}

/**
 * Draws a step's duration as a bar. The part up to its last failed attempt has the failing colour,
 * and a wait for a permit is an outline before it.
 */
function Bar({
  line,
  stretch,
  axis,
}: Pick<StepRowProps, "line" | "axis"> & { stretch: TimeInterval }) {
  const start = axis.x(stretch.startMs);
  const left = axis.x(workStartOf(line, stretch));
  const right = axis.x(stretch.endMs);
  const failures = line.attempts.map(({ at }) => axis.x(Date.parse(at)));
  const crosses = failures.filter(
    (x, index) => (failures[index + 1] ?? Infinity) - x > CROSS_PIXELS,
  );
  const upTo = (x: number) => ({
    left: `${left}px`,
    width: `${Math.max(BAR_PIXELS_MIN, x - left)}px`,
  });
  return (
    <>
      {left - start > BAR_PIXELS_MIN && (
        <i class="stretch wait" style={{ left: `${start}px`, width: `${left - start}px` }} />
      )}
      <i class={`stretch ${kindOfStretch(line)}`} style={upTo(right)} />
      {failures.length > 0 && <i class="stretch failing" style={upTo(failures.at(-1) ?? left)} />}
      {crosses.map((x) => (
        <i key={x} class="cross" style={{ left: `${x}px` }} />
      ))}
      {failures.length > 0 && <i class="hidden">{failures.length} failed attempts</i>}
    </>
  );
}

/** Returns the time at which a row's wait for its permit ended, or else its start. */
function workStartOf({ step }: StepLine, { startMs }: TimeInterval): number {
  const { lead, permits = [] } = step?.group ?? {};
  return lead?.startMs ?? permits[0]?.request.endMs ?? startMs;
}

function Result({ line, lastTime }: Pick<StepRowProps, "line" | "lastTime">) {
  const { step, attempts, wait } = line;
  const failures = attempts.length;
  if (lastTime !== undefined) {
    return (
      <span class="soft step-words">
        comes next, as <a href={linkTo(["invocations", lastTime])}>last time</a>
      </span>
    );
  }
  if (step?.failure !== undefined) return <span class="tone-failed">{oneLine(step.failure)}</span>;
  if (failures > 0 && step?.endMs === undefined) {
    const times = failures === 1 ? "once" : `${failures} times`;
    const verbs = new Set(attempts.map(verbOfAttempt));
    const words = `${verbs.size === 1 ? [...verbs][0] : "failed"} ${times}`;
    return <span class="tone-failing step-words">{words}</span>;
  }
  if (wait?.kind === "awakeable" || wait?.kind === "promise") {
    // The click selects the row, which opens the form. Focus its field so that the user can type
    // the value.
    return (
      <button
        type="button"
        class="plain step-words"
        tabIndex={-1}
        onClick={() => setTimeout(() => moveFocus(".run-panel textarea"))}
      >
        Resolve or reject…
      </button>
    );
  }
  const outcome = step && approvalOutcomeOf(step);
  if (outcome !== undefined) return <span class="step-words">{outcome}</span>;
  const value = step && shownValueOf(step);
  if (value === undefined) return null;
  if (value.text === "") return value.isWhole ? null : <span class="soft">a long value</span>;
  if (!value.text.startsWith('{"')) return <span class="mono">{oneLine(value.text)}</span>;
  return <NameValuePairs pairs={parsePayloadNameValues(value.text)} />;
}

function tookOf({ step, usualMs }: StepLine, stretch: TimeInterval | undefined): string {
  if (usualMs !== undefined && usualMs >= 1) return `≈ ${formatDuration(usualMs)}`;
  if (stretch === undefined) return "";
  const tookMs = stretch.endMs - stretch.startMs;
  if (step?.endMs === undefined) return `${formatDuration(tookMs)}…`;
  return tookMs < 1 ? "" : formatDuration(tookMs);
}

export function stepTimeInterval(
  { step, wait, attempts }: StepLine,
  nowMs: number,
): TimeInterval | undefined {
  if (step !== undefined) {
    const { startMs, endMs = Math.max(nowMs, startMs), works } = step;
    return { startMs, endMs, works: works && (step.endMs !== undefined || attempts.length > 0) };
  }
  if (wait === undefined || wait.since === null) return undefined;
  const startMs = Date.parse(wait.since);
  return { startMs, endMs: Math.max(nowMs, startMs), works: false };
}

function kindOfStretch({ state, step }: StepLine): string {
  if (state === "failed" || state === "failing") return state;
  if (step?.kind === "fan-out") return "call";
  if (step?.kind === "call" || (step?.kind === "permit" && state === "succeeded")) return "call";
  if (step?.kind === "input" || step?.kind === "output") return "edge";
  return step?.works === true ? "work" : "wait";
}

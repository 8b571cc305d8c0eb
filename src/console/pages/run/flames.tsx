import { type Signal, useSignal } from "@preact/signals";
import { useEffect, useMemo, useRef } from "preact/hooks";
import type { InvocationView } from "#core/api-types/views";
import { type CalleeJournals, readCalleeJournals } from "../../api/called-runs.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo } from "../../frame/router.ts";
import { layOutTimeAxis } from "../../model/axis.ts";
import {
  busyIntervalsOf,
  criticalPathBars,
  type FlameChartBar,
  flameBarsInRange,
  layOutFlames,
} from "../../model/flames.ts";
import { counted, formatCount, formatDuration, oneLine } from "../../model/format.ts";
import type { Step } from "../../model/step.ts";
import { useCanvas } from "../../parts/canvas.ts";
import { LoadStatus } from "../../parts/sentence.tsx";
import { drawFlames, FLAME_ROW_PIXELS } from "./draw-flames.ts";
import { openRunOfFlameBar, useFlameKeys, type ZoomedTimeRange } from "./flame-keys.ts";
import { TimeAxisLabels } from "./time-marks.tsx";

const EVERY_MS = 3_000;
/**
 * The number of callees' runs that the flame chart loads at first, and adds each time the user
 * requests more.
 */
const RUNS = 200;

interface FlamesProps {
  readonly run: InvocationView;
  readonly steps: readonly Step[];
}

/**
 * Shows a flame chart of a run and all the runs that it called. The callee's steps appear below
 * each call.
 */
export function FlameChart({ run, steps }: FlamesProps) {
  const width = useSignal(0);
  const chosen = useSignal(-1);
  const zoom = useSignal<ZoomedTimeRange>(undefined);
  const { state, readOn } = useCalledRuns(run, steps, zoom);
  const { value, problem } = state.value;
  const originMs = Date.parse(run.started_at ?? run.created_at);
  const flames = useMemo(() => {
    const untilMs = run.ended_at === null ? Date.now() : Date.parse(run.ended_at);
    return layOutFlames(run.id, steps, value?.called ?? new Map(), untilMs);
  }, [run, steps, value]);
  const axis = useMemo(() => {
    const endMs = flames.reduce((last, flame) => Math.max(last, flame.endMs), originMs + 1);
    const shown = zoom.value ?? { startMs: originMs, endMs };
    const busy = busyIntervalsOf(flames, shown.startMs, shown.endMs);
    // Collapse idle time on the axis only if some step is known to have executed. Otherwise the
    // chart consists of waits, and all of it would be collapsed.
    const folds = busy.some((each) => each.works && each.endMs > each.startMs);
    return layOutTimeAxis(busy, { width: width.value, originMs, folds });
  }, [flames, width.value, zoom.value]);
  const visible = useMemo(() => flameBarsInRange(flames, zoom.value), [flames, zoom.value]);
  const critical = useMemo(() => criticalPathBars(flames), [flames]);
  const one = flames[chosen.value];
  const draw = (canvas: HTMLCanvasElement): void => {
    width.value = canvas.clientWidth;
    drawFlames(canvas, visible, { axis, chosen: one, critical });
  };
  const canvas = useCanvas(draw, [visible, axis, one]);
  const open = (): void => openRunOfFlameBar(one);
  useFlameKeys(flames, chosen, zoom);
  const pick = (event: MouseEvent): void => {
    const row = Math.floor(event.offsetY / FLAME_ROW_PIXELS);
    const found = visible.findLast((each) => {
      const left = axis.x(each.startMs);
      const right = Math.max(left + 4, axis.x(each.endMs));
      return each.row === row && event.offsetX >= left && event.offsetX <= right;
    });
    chosen.value = found === undefined ? -1 : flames.indexOf(found);
  };
  const rows = flames.reduce((most, { row }) => Math.max(most, row + 1), 1);
  return (
    <section class="sheet detail flames" aria-label="Flames" aria-busy={value === undefined}>
      <LoadStatus problem={problem} />
      <p role="status">{one === undefined ? <Help /> : <About flame={one} sinceMs={originMs} />}</p>
      <div class="times">
        <TimeAxisLabels axis={axis} />
      </div>
      <canvas
        ref={canvas}
        aria-hidden="true"
        style={{ height: `${rows * FLAME_ROW_PIXELS}px` }}
        onClick={pick}
        onDblClick={open}
      />
      {value !== undefined && <Rest runs={value} readOn={readOn} />}
    </section>
  );
}

/**
 * Loads the steps of the runs that a run called. It polls while the run is unfinished, and loads
 * more runs on request or after a zoom.
 */
function useCalledRuns(run: InvocationView, steps: readonly Step[], zoom: Signal<ZoomedTimeRange>) {
  const latest = useRef({ run, steps });
  latest.current = { run, steps };
  const found = useRef<CalleeJournals | undefined>(undefined);
  const runsMax = useRef(RUNS);
  const { state, refresh } = useResource(
    run.id,
    async (signal) => {
      const isInView = (call: Step) => flameBarsInRange([spanOf(call)], zoom.peek()).length > 0;
      const options = { known: found.current, runsMax: runsMax.current, isInView, signal };
      found.current = await readCalleeJournals(latest.current.steps, options);
      return found.current;
    },
    () => (latest.current.run.ended_at === null ? EVERY_MS : undefined),
  );
  const readOn = (): void => {
    runsMax.current += RUNS;
    refresh();
  };
  // After a zoom, load more runs, beginning with those in view.
  useEffect(() => {
    if (zoom.value !== undefined && (found.current?.leftCount ?? 0) > 0) readOn();
  }, [zoom.value]);
  return { state, readOn };
}

interface RestProps {
  readonly runs: CalleeJournals;
  readonly readOn: () => void;
}

/** Tells the user how many called runs are not shown, and why. */
function Rest({ runs: { called, leftCount, lostCount }, readOn }: RestProps) {
  return (
    <>
      {leftCount > 0 && (
        <p class="buttons">
          Of the called runs, {formatCount(called.size)} are shown, and {formatCount(leftCount)} or
          more are not.
          <button type="button" onClick={readOn}>
            Show {RUNS} more
          </button>
        </p>
      )}
      {lostCount > 0 && (
        <p class="soft">{counted(lostCount, "called run")} cannot be shown: no steps are kept.</p>
      )}
    </>
  );
}

function spanOf({ startMs, endMs = Number.POSITIVE_INFINITY }: Step) {
  return { startMs, endMs };
}

function Help() {
  return (
    <span class="soft">
      Blue is the critical path. Arrows choose a step, Enter opens its run, + and - change the time.
    </span>
  );
}

function About({ flame, sinceMs }: { readonly flame: FlameChartBar; readonly sinceMs: number }) {
  const { step, runId, startMs, endMs } = flame;
  return (
    <>
      <span class="soft">{step.kind}</span> <b class="users">{oneLine(step.name, 100)}</b>{" "}
      {formatDuration(endMs - startMs)}, after {formatDuration(startMs - sinceMs)}.{" "}
      <a href={linkTo(["invocations", step.calledId ?? runId])}>Open its run</a>
    </>
  );
}

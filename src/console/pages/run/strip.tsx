import type { ReadonlySignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import type { Step } from "../../model/step.ts";
import { OVERVIEW_STRIP_ROWS, stepAtStripPoint } from "../../model/strip-rows.ts";
import { paintCanvas, useCanvas } from "../../parts/canvas.ts";

/** A click within this many pixels of a step selects it, since thin steps are hard to hit. */
const REACH_PIXELS = 4;
const BLOCK_PIXELS = 3;

export type VisibleTimeRange = Readonly<Record<"from" | "to", number | undefined>>;

interface StripProps {
  readonly steps: readonly Step[];
  /**
   * The time range of the visible rows. It is a signal, so that scrolling re-renders only the
   * strip.
   */
  readonly shown: ReadonlySignal<VisibleTimeRange>;
  readonly onPick: (step: Step) => void;
}

/** An overview strip that shows all steps of a run over time, however many there are. */
export function OverviewStrip({ steps, shown, onPick }: StripProps) {
  const { from, to } = shown.value;
  const startMs = steps[0]?.startMs ?? 0;
  const endMs = useMemo(
    () => steps.reduce((last, step) => Math.max(last, step.endMs ?? step.startMs), startMs),
    [steps],
  );
  const lengthMs = Math.max(1, endMs - startMs);
  const canvas = useCanvas((element) => drawSteps(element, steps, { startMs, lengthMs }), [steps]);
  const left = (100 * ((from ?? startMs) - startMs)) / lengthMs;
  const right = (100 * ((to ?? endMs) - startMs)) / lengthMs;
  return (
    <div
      class="strip"
      title="Every step over time; the frame marks the visible rows"
      onClick={(event) => {
        const box = event.currentTarget.getBoundingClientRect();
        const found = stepAtStripPoint(steps, {
          atMs: startMs + (lengthMs * (event.clientX - box.left)) / box.width,
          row: Math.floor((OVERVIEW_STRIP_ROWS * (event.clientY - box.top)) / box.height),
          reachMs: (lengthMs * REACH_PIXELS) / box.width,
        });
        if (found !== undefined) onPick(found);
      }}
    >
      <canvas ref={canvas} aria-hidden="true" />
      <i style={{ left: `${left}%`, width: `max(8px, ${right - left}%)` }} />
    </div>
  );
}

function drawSteps(
  canvas: HTMLCanvasElement,
  steps: readonly Step[],
  { startMs, lengthMs }: { readonly startMs: number; readonly lengthMs: number },
): void {
  const { clientWidth, clientHeight } = canvas;
  const rowHeight = clientHeight / OVERVIEW_STRIP_ROWS;
  const pixelOf = (atMs: number) => Math.floor((clientWidth * (atMs - startMs)) / lengthMs);
  paintCanvas(canvas, (context, { running, waiting, failed }) => {
    const colours = [waiting, running, failed];
    // Thousands of steps can share the same pixels. For each row and colour, remember the rightmost
    // pixel drawn, so that no pixel is drawn twice.
    const drawnTo = new Int32Array(OVERVIEW_STRIP_ROWS * colours.length);
    let drawn = -1;
    for (let index = 0; index < steps.length; index++) {
      const step = steps[index] as Step;
      const row = index % OVERVIEW_STRIP_ROWS;
      const colour = step.failure === undefined ? Number(step.works) : 2;
      const right = pixelOf(step.endMs ?? startMs + lengthMs) + BLOCK_PIXELS;
      const left = Math.max(
        pixelOf(step.startMs),
        drawnTo[colour * OVERVIEW_STRIP_ROWS + row] ?? 0,
      );
      if (right - left < BLOCK_PIXELS) continue;
      if (colour !== drawn) context.fillStyle = colours[colour] ?? "";
      drawn = colour;
      context.fillRect(left, row * rowHeight + 1, right - left, rowHeight - 2);
      drawnTo[colour * OVERVIEW_STRIP_ROWS + row] = right;
    }
  });
}

import type { TimeAxis } from "../../model/axis.ts";
import { type FlameChartBar, isExecutingStep } from "../../model/flames.ts";
import { oneLine } from "../../model/format.ts";
import { paintCanvas } from "../../parts/canvas.ts";

export const FLAME_ROW_PIXELS = 32;
const LETTER_PIXELS = 6.5;
const LABELLED_PIXELS = 28;

interface Drawing {
  readonly axis: TimeAxis;
  readonly chosen: FlameChartBar | undefined;
  /** The bars on the critical path. The other bars are drawn pale, unless their step failed. */
  readonly critical: ReadonlySet<FlameChartBar>;
}

/**
 * Draws a flame chart on a canvas. Bars are drawn in solid colour for failed steps, and for
 * executing steps on the critical path.
 */
export function drawFlames(
  canvas: HTMLCanvasElement,
  flames: readonly FlameChartBar[],
  { axis, chosen, critical }: Drawing,
): void {
  paintCanvas(canvas, (context, { ink, paper, waiting, running, failed }, { fontFamily }) => {
    context.font = `13px ${fontFamily}`;
    context.textBaseline = "middle";
    for (const flame of flames) {
      const { step, startMs, endMs, row } = flame;
      const left = axis.x(startMs);
      const width = Math.max(2, axis.x(endMs) - left - 1);
      const top = row * FLAME_ROW_PIXELS + 3;
      const height = FLAME_ROW_PIXELS - 6;
      const isCritical = critical.has(flame);
      const isSolid = (isExecutingStep(step) && isCritical) || step.failure !== undefined;
      context.fillStyle = step.failure === undefined ? running : failed;
      context.strokeStyle = flame === chosen ? ink : waiting;
      context.lineWidth = flame === chosen ? 3 : 1;
      context.globalAlpha = isSolid ? 1 : isCritical ? 0.35 : 0.1;
      if (isSolid || isCritical || isExecutingStep(step))
        context.fillRect(left, top, width, height);
      context.globalAlpha = 1;
      if (!isSolid || flame === chosen) {
        context.strokeRect(left + 0.5, top + 0.5, Math.max(1, width - 1), height - 1);
      }
      if (width < LABELLED_PIXELS) continue;
      context.fillStyle = isSolid ? paper : ink;
      const [name, charactersMax] = [
        step.name || step.kind,
        Math.floor((width - 8) / LETTER_PIXELS),
      ];
      const text =
        name.length > charactersMax ? `${oneLine(name, charactersMax - 1)}…` : oneLine(name);
      context.fillText(text, left + 5, top + height / 2 + 1, width - 8);
    }
  });
}

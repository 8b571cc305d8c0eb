import type { TimeAxis } from "../../model/axis.ts";
import { formatDuration } from "../../model/format.ts";

/** Labels the ticks of an axis, and the durations of its folded periods. */
export function TimeAxisLabels({ axis }: { readonly axis: TimeAxis }) {
  return (
    <>
      {axis.ticks.map(({ x, offsetMs }) => (
        <i key={offsetMs} class="tick" style={{ left: `${x}px` }}>
          +{formatDuration(offsetMs)}
        </i>
      ))}
      {axis.folds.map(({ x, width, durationMs }) => (
        <i key={x} class="fold" style={{ left: `${x}px`, width: `${width}px` }}>
          {width > 44 && formatDuration(durationMs)}
        </i>
      ))}
    </>
  );
}

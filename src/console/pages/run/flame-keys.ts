import type { Signal } from "@preact/signals";
import { useShortcuts } from "../../frame/keys.ts";
import { linkTo, navigate, updateUrlQuery } from "../../frame/router.ts";
import type { FlameChartBar } from "../../model/flames.ts";

/** The visible time range, or undefined to show the whole run. */
export type ZoomedTimeRange = Pick<FlameChartBar, "startMs" | "endMs"> | undefined;

/** Registers the keyboard shortcuts that navigate and zoom the flame chart. */
export function useFlameKeys(
  flames: readonly FlameChartBar[],
  chosen: Signal<number>,
  zoom: Signal<ZoomedTimeRange>,
): void {
  const one = flames[chosen.value];
  const parent = one?.parent ?? -1;
  const choose = (index: number | undefined) => () => {
    if (index !== undefined && index >= 0) chosen.value = index;
  };
  const beside = (by: 1 | -1): number | undefined => {
    const siblings = flames.flatMap((flame, at) => (flame.parent === parent ? at : []));
    return siblings[siblings.indexOf(chosen.value) + by];
  };
  const showTime = (next: ZoomedTimeRange) => () => {
    zoom.value = next;
  };
  const inside = flames.findIndex((flame) => flame.parent === chosen.value);
  useShortcuts([
    { key: "ArrowRight", or: "l", does: "next step", run: choose(beside(1)) },
    { key: "ArrowLeft", or: "h", does: "step before", run: choose(beside(-1)) },
    { key: "ArrowDown", or: "j", does: "into the call", run: choose(inside) },
    { key: "ArrowUp", or: "k", does: "back to the call", run: choose(parent) },
    { key: "Enter", does: "open the run", run: () => openRunOfFlameBar(one) },
    { key: "+", does: "show the time of the step only", run: showTime(one) },
    { key: "-", does: "show all of the time", run: showTime(undefined) },
    { key: "v", or: "Escape", does: "back to the steps", run: leave },
  ]);
}

function leave(): void {
  updateUrlQuery({ flames: undefined });
}

/** Opens the run that a step called, or else the run that the step belongs to. */
export function openRunOfFlameBar(flame: FlameChartBar | undefined): void {
  if (flame !== undefined) navigate(linkTo(["invocations", flame.step.calledId ?? flame.runId]));
}

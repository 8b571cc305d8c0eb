/** Shows in the top bar how old the data of the current view is. */
import { type Signal, signal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { formatAge } from "../model/format.ts";
import { formatTime, now } from "../parts/time.tsx";
import { unreachableSince } from "./connection.ts";

/** The time of a view's last response from the node, and how fresh its data is. */
export interface Freshness {
  readonly atMs: number;
  /**
   * `live`: the node pushes changes. `read`: the data is a snapshot. `stale`: a request failed, the
   * tab was hidden, or the server's invocation index lags.
   */
  readonly is: "live" | "read" | "stale";
}

/** Returns the freshness of a response that has just arrived. */
export function freshnessOf(answer: unknown, isLive: boolean): Freshness {
  const since = (answer as { readonly behind_since?: string } | undefined)?.behind_since;
  if (since !== undefined) return { atMs: Date.parse(since), is: "stale" };
  return { atMs: Date.now(), is: isLive ? "live" : "read" };
}

type Source = Signal<Freshness | undefined>;

/**
 * The freshness of each data set that the page has loaded. The page's main data comes first, since
 * it is requested first.
 */
const sources = signal<readonly Source[]>([]);

/** Registers the data of a component, so that the top bar can show its age. */
export function useDataAge(source: Source): void {
  useLayoutEffect(() => {
    sources.value = [...sources.peek(), source];
    return () => {
      sources.value = sources.peek().filter((each) => each !== source);
    };
  }, [source]);
}

export function DataAge() {
  const all = sources.value.flatMap((source) => source.value ?? []);
  const that = (is: Freshness["is"]) => all.find((each) => each.is === is);
  const freshness = that("stale") ?? that("live") ?? all[0];
  if (freshness === undefined) return <span class="age" />;
  const is = unreachableSince.value === undefined ? freshness.is : "stale";
  const age = formatAge(Math.max(1_000, now.value - freshness.atMs));
  return (
    <span
      class="age small"
      data-state={{ live: "succeeded", read: "", stale: "failing" }[is]}
      title={`As of ${formatTime(freshness.atMs)}`}
    >
      {is === "live" ? "live" : `${age} old`}
    </span>
  );
}

import type { EventDestinationReply } from "#core/api-types/events";
import type { InvocationSummary } from "#core/api-types/lists";
import { UNFINISHED_STATES } from "#core/filter-words/index";
import { counted } from "../../model/format.ts";
import type { Sentence } from "../../model/sentence.ts";

/** An event destination with its delivery statistics. */
export interface DestinationStats extends EventDestinationReply {
  readonly state: "failed" | "failing" | "succeeded";
  readonly backlog: number;
  readonly failing: number;
  readonly dead: number;
  /** Events delivered in the last hour. */
  readonly delivered: number;
  /** The error with which delivery attempts currently fail. */
  readonly error: string | undefined;
}

/**
 * Derives delivery statistics from run counts, since each event is a run of the destination's
 * object.
 */
export function destinationStatsOf(
  destination: EventDestinationReply,
  summary: InvocationSummary,
): DestinationStats {
  const isOwn = ({ service }: { readonly service: string }) => service === destination.service;
  const { counts = {}, last_hour: hour } = summary.handlers.find(isOwn) ?? {};
  const { failing = 0, failed = 0, cancelled = 0, killed = 0 } = counts;
  const dead = failed + cancelled + killed;
  const cause = summary.causes.find((each) => isOwn(each) && each.state === "failing");
  return {
    ...destination,
    state: dead > 0 ? "failed" : failing > 0 ? "failing" : "succeeded",
    backlog: UNFINISHED_STATES.reduce((sum, state) => sum + (counts[state] ?? 0), 0),
    failing,
    dead,
    delivered: hour === undefined ? 0 : hour.ended - hour.failed,
    error: cause?.message ?? undefined,
  };
}

export function describeDeliveries(all: readonly DestinationStats[]): Sentence {
  if (all.length === 0)
    return { strong: "No destination for events yet", rest: ".", tone: "plain" };
  const sum = (some: readonly DestinationStats[], name: "dead" | "backlog") =>
    some.reduce((total, each) => total + each[name], 0);
  const names = (some: readonly DestinationStats[]) =>
    some.length === 1 ? some[0]?.name : counted(some.length, "destination");
  const failing = all.filter((each) => each.failing > 0);
  const waits = counted(sum(failing, "backlog"), "event waits", "events wait");
  const dead = all.filter((each) => each.dead > 0);
  if (dead.length > 0) {
    const strong = counted(sum(dead, "dead"), "event was", "events were");
    const more = failing.length === 0 ? "" : `, and ${waits} for ${names(failing)}`;
    return {
      strong: `${strong} not delivered`,
      rest: ` to ${names(dead)}${more}.`,
      tone: "failed",
    };
  }
  if (failing.length > 0) {
    return { strong: waits, rest: `: deliveries to ${names(failing)} fail.`, tone: "failing" };
  }
  const rest = sum(all, "backlog") === 0 ? "." : `; ${sum(all, "backlog")} are on their way.`;
  return { strong: "No delivery fails", rest, tone: "plain" };
}

export function destinationAddressOf({ origin, kafka }: EventDestinationReply): string {
  return origin ?? `Kafka, ${kafka?.cluster}/${kafka?.topic}`;
}

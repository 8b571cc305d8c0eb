import {
  type Condition,
  type Moment,
  type Pattern,
  type Term,
  type TextField,
  UNFINISHED,
  type Wait,
} from "#filter-words";
import { AWAITED } from "#partition/feed/mirror-source";
import { quote } from "../engine/query-engine.ts";
import { timeBefore } from "./row-source.ts";

/** Columns of the mirror in which a text is looked for; it has to be the whole value. */
const EXACT: Readonly<Partial<Record<TextField, readonly string[]>>> = {
  service: ["target_service_name"],
  handler: ["target_handler_name"],
  key: ["target_service_key"],
  scope: ["scope"],
  id: ["id"],
  step: ["last_failure_related_command_name"],
  deployment: ["pinned_deployment_id", "last_attempt_deployment_id"],
  by: ["invoked_by_id", "invoked_by_service_name"],
};
/** Columns in which it may be a part of the value, whatever its case. */
const CONTAINED: Readonly<Partial<Record<TextField, readonly string[]>>> = {
  error: ["error"],
  text: ["id", "target_service_key", "error"],
};
const WAITS: Readonly<Record<Wait, string>> = {
  lock: "status = 'pending'",
  time: "status = 'scheduled'",
  signal: awaits(AWAITED.awakeable | AWAITED.namedSignal),
  awakeable: awaits(AWAITED.awakeable),
  step: awaits(AWAITED.step),
  timer: awaits(AWAITED.timer),
  call: awaits(AWAITED.call),
  promise: awaits(AWAITED.promise),
  // One that has ended since was there when they were searched.
  lost: `row_key IN (SELECT row_key FROM temp.lost_waits) AND completed_at IS NULL`,
};
/** Table of the invocations that wait in vain, for the connection that is asked. */
export const LOST = "lost_waits";
/** Milliseconds from the first attempt to the end, or until now. */
export const TOOK = `epoch_ms(coalesce(completed_at, now())) - epoch_ms(running_at)`;

export const IS_UNFINISHED = `state IN (${UNFINISHED.map(quote).join(", ")})`;

/** Filter words as a condition on the mirror. */
export function conditionOn(terms: readonly Term[]): string {
  if (terms.length === 0) return "true";
  return terms
    .map((term) => {
      const condition = `coalesce(${conditionOf(term)}, false)`;
      return term.isNot ? `NOT ${condition}` : conditionOf(term);
    })
    .map((condition) => `(${condition})`)
    .join(" AND ");
}

function conditionOf(term: Condition): string {
  switch (term.field) {
    case "state":
      return `state IN (${term.values.map(quote).join(", ")})`;
    case "waits":
      return any(term.values.map((wait) => WAITS[wait]));
    case "since":
      return `${term.isOfEnd ? "completed_at" : "created_at"} >= ${timeOf(term.moment)}`;
    case "until":
      return `${term.isOfEnd ? "completed_at" : "created_at"} < ${timeOf(term.moment)}`;
    case "took":
    case "tries": {
      const value = term.field === "took" ? TOOK : "retry_count";
      return `${value} ${term.comparison === "below" ? "<" : ">="} ${term.limit}`;
    }
    default:
      return any(term.values.flatMap((value) => matches(term.field, value)));
  }
}

function matches(field: TextField, { parts }: Pattern): readonly string[] {
  const exact = EXACT[field] ?? [];
  const like = parts.map((part) => part.replaceAll(/[\\%_]/g, "\\$&")).join("%");
  const [whole = ""] = parts;
  return [
    ...exact.map((column) =>
      parts.length === 1
        ? `${column} = ${quote(whole)}`
        : `${column} LIKE ${quote(like)} ESCAPE '\\'`,
    ),
    ...(CONTAINED[field] ?? []).map((column) =>
      parts.length === 1
        ? `contains(lower(${column}), lower(${quote(whole)}))`
        : `${column} ILIKE ${quote(`%${like}%`)} ESCAPE '\\'`,
    ),
  ];
}

function timeOf(moment: Moment): string {
  if ("time" in moment) return `TIMESTAMPTZ ${quote(moment.time)}`;
  return timeBefore(moment.agoMs);
}

function any(conditions: readonly string[]): string {
  return conditions.map((condition) => `(${condition})`).join(" OR ");
}

function awaits(bits: number): string {
  return `(awaits & ${bits}) > 0`;
}

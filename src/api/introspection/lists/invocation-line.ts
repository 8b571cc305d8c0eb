import type { IndexedInvocation } from "#core/api-types/lists";
import type { State } from "#core/filter-words/index";
import { TOOK } from "./conditions.ts";
import { type Row, textOrNull, timeOf } from "./row-source.ts";

const numberOrNull = (value: unknown) => (value === null ? null : Number(value));
const knownTime = (value: unknown) => timeOf(value) ?? "";

/**
 * The fields of an invocation in a list: the SQL that reads each from the index, and the function
 * that formats it.
 */
const FACTS: {
  readonly [Name in keyof IndexedInvocation]: readonly [
    sql: string,
    print: (value: unknown) => IndexedInvocation[Name],
  ];
} = {
  id: ["id", String],
  // The index stores only valid states.
  state: ["state::VARCHAR", (value) => value as State],
  service: ["target_service_name", String],
  key: ["target_service_key", textOrNull],
  handler: ["target_handler_name", String],
  scope: ["scope", textOrNull],
  // This stays empty here. The admin API fills it in from the partitions, which have more detail.
  sentence: ["''", String],
  created_at: ["epoch_ms(created_at)", knownTime],
  started_at: ["epoch_ms(running_at)", timeOf],
  modified_at: ["epoch_ms(modified_at)", knownTime],
  start_at: ["CASE state WHEN 'scheduled' THEN epoch_ms(scheduled_start_at) END", timeOf],
  ended_at: ["epoch_ms(completed_at)", timeOf],
  took_ms: [TOOK, numberOrNull],
  step_count: ["coalesce(journal_commands_size, 0)", Number],
  tries: ["retry_count", numberOrNull],
  next_try_at: ["epoch_ms(next_retry_at)", timeOf],
  error: ["error", textOrNull],
  step: ["last_failure_related_command_name", textOrNull],
  deployment: ["coalesce(pinned_deployment_id, last_attempt_deployment_id)", textOrNull],
  called_by: ["invoked_by_id", textOrNull],
};
type Fact = keyof IndexedInvocation;
const ALL = Object.keys(FACTS) as readonly Fact[];

/**
 * Returns the select list for `lineOf`. Its column names have a prefix, so that they clash with no
 * other columns.
 */
export function factsSql(names: readonly Fact[] = ALL): string {
  return names.map((name) => `${FACTS[name][0]} AS line_${name}`).join(", ");
}

export function lineOf<Name extends Fact = Fact>(
  row: Row,
  names: readonly Name[] = ALL as readonly Name[],
): Pick<IndexedInvocation, Name> {
  const facts = names.map((name) => [name, FACTS[name][1](row[`line_${name}`])]);
  return Object.fromEntries(facts);
}

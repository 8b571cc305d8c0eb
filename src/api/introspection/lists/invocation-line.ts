import type { IndexedInvocation } from "#core/api-types/lists";
import type { InvocationDisplayState } from "#core/filter-words/index";
import { DURATION_MS_SQL } from "./conditions.ts";
import { formatTimeOrNull, type Row, textOrNull } from "./row-source.ts";

const numberOrNull = (value: unknown) => (value === null ? null : Number(value));
const knownTime = (value: unknown) => formatTimeOrNull(value) ?? "";

/**
 * The fields of an invocation in a list: the SQL that reads each from the index, and the function
 * that formats it.
 */
const FIELDS: {
  readonly [Name in keyof IndexedInvocation]: readonly [
    sql: string,
    print: (value: unknown) => IndexedInvocation[Name],
  ];
} = {
  id: ["id", String],
  // The cast is safe: the SQL index stores only valid invocation states.
  state: ["state::VARCHAR", (value) => value as InvocationDisplayState],
  service: ["target_service_name", String],
  key: ["target_service_key", textOrNull],
  handler: ["target_handler_name", String],
  scope: ["scope", textOrNull],
  // Leave the sentence that describes the invocation's status empty. The admin API fills it in from
  // the partitions, which have more detail.
  sentence: ["''", String],
  created_at: ["epoch_ms(created_at)", knownTime],
  started_at: ["epoch_ms(running_at)", formatTimeOrNull],
  modified_at: ["epoch_ms(modified_at)", knownTime],
  start_at: ["CASE state WHEN 'scheduled' THEN epoch_ms(scheduled_start_at) END", formatTimeOrNull],
  ended_at: ["epoch_ms(completed_at)", formatTimeOrNull],
  took_ms: [DURATION_MS_SQL, numberOrNull],
  step_count: ["coalesce(journal_commands_size, 0)", Number],
  journal_length: [
    "coalesce(journal_size, CASE WHEN completed_at IS NULL THEN 1 ELSE 0 END)",
    Number,
  ],
  journal_bytes: ["journal_bytes", numberOrNull],
  tries: ["retry_count", numberOrNull],
  next_try_at: ["epoch_ms(next_retry_at)", formatTimeOrNull],
  error: ["error", textOrNull],
  step: ["last_failure_related_command_name", textOrNull],
  deployment: ["coalesce(pinned_deployment_id, last_attempt_deployment_id)", textOrNull],
  called_by: ["invoked_by_id", textOrNull],
};
type FieldName = keyof IndexedInvocation;
const ALL = Object.keys(FIELDS) as readonly FieldName[];

/**
 * Returns the select list for `toListedInvocation`. Its column names have a prefix, so that they
 * clash with no other columns.
 */
export function listedInvocationColumnsSql(names: readonly FieldName[] = ALL): string {
  return names.map((name) => `${FIELDS[name][0]} AS line_${name}`).join(", ");
}

export function toListedInvocation<Name extends FieldName = FieldName>(
  row: Row,
  names: readonly Name[] = ALL as readonly Name[],
): Pick<IndexedInvocation, Name> {
  const entries = names.map((name) => [name, FIELDS[name][1](row[`line_${name}`])]);
  return Object.fromEntries(entries);
}

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const FOLDER = join(import.meta.dirname, "queries");
const ROW = `id, target, target_service_name, target_service_key, target_handler_name,
  target_service_ty, idempotency_key, invoked_by, invoked_by_id, invoked_by_subscription_id,
  invoked_by_target, restarted_from, pinned_deployment_id, pinned_service_protocol_version,
  journal_size, journal_commands_size, created_at, modified_at, inboxed_at, scheduled_at,
  scheduled_start_at, running_at, completed_at, completion_retention, journal_retention,
  retry_count, last_start_at, next_retry_at, last_attempt_deployment_id, last_attempt_server,
  last_failure, last_failure_error_code, status, completion_result, completion_failure,
  last_awaiting_on_future_json, suspended_waiting_for_completions, suspended_waiting_for_signals,
  suspended_waiting_future_json, scope, vqueue_id, limit_key`;
const ENTRY = `entry_id, vqueue_id, stage, status, next_at, created_at, transitioned_at,
  first_attempt_at, latest_attempt_at, first_runnable_at, retry_attempts,
  retry_count_since_last_stored_command, num_attempts, num_errors, deployment`;
const QUEUE = `service_name, scope, limit_key, lock_name, queue_is_paused, last_enqueued_at,
  last_start_at, last_attempt_at, last_finish_at, avg_queue_duration, avg_inbox_duration,
  avg_run_duration, avg_suspension_duration, avg_end_to_end_duration,
  avg_blocked_on_concurrency_rules, avg_blocked_on_invoker_concurrency,
  avg_blocked_on_invoker_throttling, avg_blocked_on_lock, num_inbox, num_running, num_suspended,
  num_paused, num_finished`;
const CAUSES = `invoker_concurrency throttling_rules invoker_throttling invoker_memory
  concurrency_rules lock deployment_concurrency`.split(/\s+/);

/** Columns that the web UI asks for again and again. */
const COLUMNS: Readonly<Record<string, string>> = {
  ROW,
  ENTRY,
  QUEUE,
  BLOCKED: CAUSES.map((cause) => `${cause}_block_duration`).join(", "),
  WAITED: ["total", "latest_attempt"]
    .flatMap((part) => CAUSES.map((cause) => `${part}_blocked_on_${cause}`))
    .join(", "),
};

/** Statements on tables, with `{id:name}`, `{vq:name}` and `{dp}` for what each server has. */
export function readQueries(): readonly string[] {
  return readdirSync(FOLDER)
    .sort()
    .flatMap((name) => readFileSync(join(FOLDER, name), "utf8").split("\n"))
    .filter((line) => line !== "" && !line.startsWith("# "))
    .map((line) => line.replace(/\$([A-Z]+)/g, (_all, name: string) => COLUMNS[name] ?? ""))
    .map((line) => line.replace(/\s+/g, " "));
}

/** A column of a table. */
export interface TableColumn {
  readonly name: string;
  readonly column: string;
  readonly type: string;
}

/** Columns whose values no two servers have in common. */
const OWN = /^(Timestamp|Duration)|(^|_)id$|^(sequence_number|raw|entry_json|retry_count)$/;

/** A statement for each column, with its values, or with how many there are. */
export function columnQueries(columns: readonly TableColumn[]): readonly string[] {
  return columns.map(({ name, column, type }) =>
    OWN.test(type) || OWN.test(column)
      ? `SELECT count(${column}) AS n FROM ${name}`
      : `SELECT ${column}, count(*) AS n FROM ${name} GROUP BY ${column}`,
  );
}

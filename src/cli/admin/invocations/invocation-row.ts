/** The columns of `sys_invocation` that commands use. JSON output has all selected columns. */
export interface InvocationRow {
  readonly id: string;
  readonly target: string;
  readonly target_service_name: string;
  readonly target_service_key?: string;
  readonly target_handler_name: string;
  readonly target_service_ty: string;
  readonly status: string;
  readonly created_at: string;
  readonly idempotency_key?: string;
  readonly scope?: string;
  readonly limit_key?: string;
  readonly invoked_by?: string;
  readonly invoked_by_id?: string;
  readonly invoked_by_target?: string;
  readonly restarted_from?: string;
  readonly trace_id?: string;
  readonly pinned_deployment_id?: string;
  readonly last_attempt_deployment_id?: string;
  readonly last_attempt_server?: string;
  readonly retry_count?: number;
  readonly last_failure?: string;
  readonly last_failure_error_code?: string;
  readonly completion_result?: string;
  readonly completion_failure?: string;
}

/** The SELECT list for an `InvocationRow`. */
export const INVOCATION_COLUMNS =
  "id, target, target_service_name, target_service_key, target_handler_name, " +
  "target_service_ty, status, created_at, modified_at, idempotency_key, scope, limit_key, " +
  "vqueue_id, invoked_by, invoked_by_id, invoked_by_target, restarted_from, trace_id, " +
  "pinned_deployment_id, last_attempt_deployment_id, last_attempt_server, retry_count, " +
  "last_start_at, next_retry_at, scheduled_start_at, completed_at, last_failure, " +
  "last_failure_error_code, last_failure_related_command_name, " +
  "last_failure_related_command_type, completion_result, completion_failure, " +
  "suspended_waiting_for_completions, suspended_waiting_for_signals";

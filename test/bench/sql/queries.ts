/** What users, the CLI and the web UI ask of retained invocations. */

/** Names that the data has. */
export interface Subjects {
  /** A service, an object, and a key of it. */
  readonly service: string;
  readonly object: string;
  readonly key: string;
  /** Ids of invocations. */
  readonly ids: readonly string[];
}

/** A statement with a name. */
export interface Query {
  readonly name: string;
  readonly sql: string;
}

/** All statements, the simplest first. */
export function queriesOn({ service, object, key, ids }: Subjects): readonly Query[] {
  const idList = ids.map((id) => `'${id}'`).join(", ");
  const listed = "id, status, target, created_at, modified_at, completion_result";
  const byTime = "ORDER BY created_at DESC LIMIT 250";
  const keyed = `service_name = '${object}' AND service_key = '${key}'`;
  return Object.entries({
    "count of all": "SELECT count(*) AS n FROM sys_invocation",
    "count by status": "SELECT status, count(*) AS n FROM sys_invocation GROUP BY status",
    "count by service and status":
      "SELECT target_service_name, status, count(*) AS n FROM sys_invocation GROUP BY 1, 2",
    "buckets of the web UI": `SELECT s.target_service_name, CASE WHEN status = 'inboxed' THEN
      'pending' WHEN status = 'invoked' AND sis.in_flight IS TRUE THEN 'running' WHEN status =
      'invoked' THEN 'ready' WHEN status = 'completed' AND completion_result = 'success' THEN
      'succeeded' WHEN status = 'completed' THEN 'failed' ELSE status END AS bucket, COUNT(1) AS n
      FROM (SELECT id, target_service_name, status, completion_result FROM sys_invocation_status
      LIMIT 1000000) s LEFT JOIN sys_invocation_state sis ON sis.id = s.id GROUP BY 1, 2`,
    "newest 250": `SELECT ${listed} FROM sys_invocation ${byTime}`,
    "not ended, newest 250": `SELECT ${listed} FROM sys_invocation WHERE status <> 'completed'
      ${byTime}`,
    "running, any 250": "SELECT id FROM sys_invocation WHERE status = 'running' LIMIT 250",
    "newest 100 of a service, all columns": `SELECT * FROM sys_invocation
      WHERE target_service_name = '${service}' ORDER BY created_at DESC LIMIT 100`,
    "failed with a text, newest 100": `SELECT id, completion_failure FROM sys_invocation WHERE
      completion_failure LIKE '%declined%' ORDER BY created_at DESC LIMIT 100`,
    "key contains, newest 100": `SELECT id, target FROM sys_invocation
      WHERE target_service_key LIKE '%77%' ORDER BY created_at DESC LIMIT 100`,
    "failures grouped": `SELECT target_service_name, target_handler_name, completion_failure,
      count(*) AS n, max(completed_at) AS last FROM sys_invocation
      WHERE completion_result = 'failure' GROUP BY 1, 2, 3 ORDER BY n DESC LIMIT 50`,
    "per minute": `SELECT date_trunc('minute', completed_at) AS minute, count(*) AS n
      FROM sys_invocation GROUP BY 1 ORDER BY 1 DESC LIMIT 60`,
    "busy keys of an object": `SELECT target_service_key, count(*) AS n FROM sys_invocation
      WHERE target_service_name = '${object}' GROUP BY 1 ORDER BY n DESC, 1 LIMIT 20`,
    "deployments in use": `SELECT pinned_deployment_id, count(*) AS n FROM sys_invocation
      GROUP BY 1`,
    "status joined with attempts": `SELECT ss.id, ss.status, sis.retry_count
      FROM sys_invocation_status ss LEFT JOIN sys_invocation_state sis ON ss.id = sis.id
      ORDER BY ss.created_at DESC LIMIT 250`,
    "invocations of deployments": `SELECT d.id, count(i.id) AS n FROM sys_deployment d
      LEFT JOIN sys_invocation i ON i.pinned_deployment_id = d.id GROUP BY d.id`,
    "one by id": `SELECT * FROM sys_invocation WHERE id = '${ids[0]}'`,
    "250 by id": `SELECT ${listed} FROM sys_invocation WHERE id IN (${idList})`,
    "state of a key": `SELECT key, value FROM state WHERE ${keyed}`,
    "promises of a key": `SELECT key, completed FROM sys_promise WHERE ${keyed}`,
    "waiting for a key": `SELECT id FROM sys_inbox WHERE ${keyed}`,
  }).map(([name, sql]) => ({ name, sql: sql.replaceAll(/\s+/g, " ") }));
}

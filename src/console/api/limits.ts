/** Rules of flow control, how much of them is used, and the queues in which calls wait. */

import type { LimitUsage, RuleUse } from "#core/api-types/limits";
import type { FlowChanges, FlowSettings } from "#core/api-types/rules";
import type { PausedQueues } from "#core/api-types/server";
import { unhashPath } from "#core/model/rule-pattern";
import { Refusal, request, runSql } from "./client.ts";

export interface Rule extends FlowSettings {
  readonly pattern: string;
  /** The pattern as its author wrote it, if `pattern` has hashes of it. */
  readonly written?: string | undefined;
  /** Any number if it is missing. */
  readonly concurrency?: number | undefined;
  readonly description?: string | undefined;
  readonly disabled: boolean;
  /** Missing for a new rule. */
  readonly version?: number | undefined;
}

/** All scopes and limit keys that a rule limits now, or one of them. */
export interface Usage {
  readonly pattern: string;
  /** Null for all together; `running` is then that of the fullest one. */
  readonly name?: string;
  readonly running: number;
  readonly waiting: number;
}

export interface Queue {
  readonly id: string;
  readonly service?: string;
  readonly key?: string;
  readonly scope?: string;
  readonly limit_key?: string;
  readonly waiting: number;
  readonly oldest?: string;
  readonly blocked_on?: string;
  /** JSON, with the rule that it waits for. */
  readonly blocked_by?: string;
  /** Calls that wait in all queues. */
  readonly total?: number;
  readonly isPaused: boolean;
}

export interface Limits {
  readonly rules: readonly Rule[];
  readonly usages: readonly Usage[];
  readonly usage: LimitUsage;
  readonly queues: readonly Queue[];
  readonly tookMs: number;
}

export const QUEUES_SHOWN = 50;
const USAGES_SHOWN = 8;
const FORBIDDEN = 403;
const RULES = "SELECT * FROM sys_rule_limits ORDER BY pattern";
const USAGES = `WITH used AS (
  SELECT rule_pattern AS pattern, concat_ws('/', scope, l1, l2) AS name, usage AS running,
    num_waiters AS waiting,
    row_number() OVER (PARTITION BY rule_pattern
      ORDER BY num_waiters DESC, usage DESC, scope, l1, l2) AS place
  FROM sys_user_limits WHERE rule_pattern IS NOT NULL)
SELECT pattern, name, running, waiting, place FROM used WHERE place <= ${USAGES_SHOWN}
UNION ALL SELECT pattern, NULL, max(running), sum(waiting), 0 FROM used GROUP BY pattern
ORDER BY place`;
const QUEUES = `WITH queue AS (
  SELECT vqueue_id AS id, min(target_service_name) AS service, min(target_service_key) AS key,
    min(scope) AS scope, min(limit_key) AS limit_key, count(*) AS waiting, min(created_at) AS oldest
  FROM sys_invocation WHERE status = 'pending' GROUP BY vqueue_id)
SELECT queue.*, blocked_on, blocked_on_json AS blocked_by, sum(waiting) OVER () AS total
FROM queue LEFT JOIN sys_scheduler ON sys_scheduler.id = queue.id
ORDER BY waiting DESC, queue.id LIMIT ${QUEUES_SHOWN}`;

export async function getLimits(signal: AbortSignal): Promise<Limits> {
  const startMs = performance.now();
  const ask = async <T>(sql: string) => (await runSql(sql, signal)).rows as unknown as readonly T[];
  const [rules, waiting, paused, usage] = await Promise.all([
    ask<Rule>(RULES),
    ask<Queue>(QUEUES),
    listPaused(signal),
    request<LimitUsage>(["stet", "limits", "usage"], { signal }),
  ]);
  // Until an upgrade is finished, only SQL knows who waits.
  const isCounted = usage.rules.length > 0 || rules.length === 0;
  const usages = isCounted ? usage.rules.flatMap(usagesOf) : await ask<Usage>(USAGES);
  // A paused queue has to be found again, also if nothing waits in it.
  const others = paused.filter((id) => !waiting.some((queue) => queue.id === id));
  const queues = [...waiting, ...others.map((id) => ({ id, waiting: 0 }))].map((queue) => {
    return { ...queue, isPaused: paused.includes(queue.id) };
  });
  return { rules, usages, usage, queues, tookMs: performance.now() - startMs };
}

function usagesOf({ pattern, written, running, held, levels }: RuleUse): readonly Usage[] {
  const limited = levels.filter(({ concurrency }) => concurrency !== null).slice(0, USAGES_SHOWN);
  const named = limited.map((level) => ({
    pattern,
    name: unhashPath(level.path, written),
    running: level.running,
    waiting: level.waiting,
  }));
  return [{ pattern, running, waiting: held }, ...named];
}

async function listPaused(signal: AbortSignal): Promise<readonly string[]> {
  try {
    return (await request<PausedQueues>(["stet", "vqueues"], { signal })).paused;
  } catch (error) {
    // A token with limits sees its own queues only.
    if (error instanceof Refusal && error.status === FORBIDDEN) return [];
    throw error;
  }
}

/**
 * Refused if a colleague has changed the rule since it was read. Other limits stay.
 *
 * @returns the warnings about the rule
 */
export async function putRule(rule: Rule, changes: FlowChanges = {}): Promise<readonly string[]> {
  const { pattern, concurrency, description, disabled, version } = rule;
  const precondition = { type: version === undefined ? "does_not_exist" : "matches", version };
  const json = [
    { pattern, description, disabled, limits: { concurrency, ...changes }, precondition },
  ];
  type Written = readonly { readonly warnings?: readonly string[] }[];
  const [written] = await request<Written>(["stet", "rules"], { method: "PUT", json });
  return written?.warnings ?? [];
}

export function deleteRule({ pattern, version }: Rule): Promise<unknown> {
  const json = [{ pattern, expected_version: version }];
  return request(["limits", "rules", "bulk-delete"], { method: "POST", json });
}

export function switchQueue(id: string, verb: "pause" | "resume"): Promise<unknown> {
  return request(["vqueues", id, verb], { method: "POST" });
}

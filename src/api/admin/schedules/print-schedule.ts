import { formatDuration } from "#base/duration";
import { isJson, JsonText } from "#base/json-text";
import { encodePathSegment } from "#base/url-path";
import type {
  ScheduleFiringReply,
  ScheduleFiringResult,
  ScheduleReply,
} from "#core/api-types/schedules";
import {
  DUE_PLACEHOLDER,
  formatRfc3339,
  type ScheduleDefinition,
  type ScheduleFiring,
  type ScheduleResult,
  type ScheduleRun,
  type ScheduleStatus,
} from "#core/model/index";
import {
  describeActivity,
  describeIdleReason,
  describeSchedule,
  describeTiming,
  nextDueOf,
  scheduleStateOf,
} from "#core/schedules/index";
import type { ScheduleBody } from "./schedule-body.ts";

const DAY_MS = 86_400_000;
const UPCOMING_MAX = 5;
const decoder = new TextDecoder("utf-8", { fatal: true });

/** Converts a definition to the JSON form that clients send, leaving out default values. */
export function toScheduleDefinitionJson(definition: ScheduleDefinition): ScheduleBody {
  const { name, set, call, startMs, endMs, callsMax, jitterMs } = definition;
  const { overlap, catchUp, catchUpWindowMs, failuresMax } = definition;
  const body = {
    name,
    set,
    call: [call.service, ...(call.key === undefined ? [] : [call.key]), call.handler]
      .map((segment) => encodePathSegment(segment).replaceAll("%7Bdue%7D", DUE_PLACEHOLDER))
      .join("/"),
    ...printInput(definition),
    scope: call.scope,
    limit_key: call.limitKey,
    ...printTiming(definition),
    start: startMs === undefined ? undefined : formatRfc3339(startMs),
    end: endMs === undefined ? undefined : formatRfc3339(endMs),
    times: callsMax,
    jitter: jitterMs === 0 ? undefined : formatDuration(jitterMs),
    overlap: overlap === "skip" ? undefined : overlap,
    catch_up: catchUp === "last" ? undefined : catchUp,
    catch_up_window: catchUpWindowMs === DAY_MS ? undefined : formatDuration(catchUpWindowMs),
    pause_after_failures: failuresMax === 0 ? undefined : failuresMax,
  };
  const given = Object.entries(body).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given) as ScheduleBody;
}

function printInput({ call }: ScheduleDefinition): Partial<ScheduleBody> {
  const { payload, dueMember, headers } = call;
  const text = decoder.decode(payload);
  const isNamed = headers.some(([name, value]) => name === "content-type" && value === JSON_TYPE);
  // Check that the payload really is JSON, since its content type does not guarantee that.
  const isTyped = isNamed && isJson(text);
  const others = headers.filter(([name]) => !isTyped || name !== "content-type");
  const rest = {
    due_member: dueMember,
    headers: others.length === 0 ? undefined : Object.fromEntries(others),
  };
  if (payload.length === 0) return rest;
  return isTyped ? { json: new JsonText(text), ...rest } : { body: text, ...rest };
}

const JSON_TYPE = "application/json";

function printTiming({ timing }: ScheduleDefinition): Partial<ScheduleBody> {
  switch (timing.kind) {
    case "cron":
      return { cron: timing.expression, zone: timing.zone };
    case "interval": {
      const { everyMs, offsetMs } = timing;
      const offset = offsetMs === 0 ? undefined : formatDuration(offsetMs);
      return { every: formatDuration(everyMs), offset };
    }
    case "dates":
      return { at: timing.timesMs.map(formatRfc3339) };
  }
}

/** Converts a schedule's definition, state and results to the API's JSON form. */
export function toScheduleReply(status: ScheduleStatus): ScheduleReply {
  const { definition, pause, next, backfill, running, waiting, results } = status;
  return {
    name: definition.name,
    state: scheduleStateOf(status),
    sentence: describeSchedule(status),
    activity: describeActivity(status) ?? null,
    idle_reason: describeIdleReason(status) ?? null,
    when: describeTiming(definition),
    next: next === undefined || pause !== undefined ? null : formatRfc3339(next.dueMs),
    paused_at: pause === undefined ? null : formatRfc3339(pause.atMs),
    running: running.map(printRun),
    waiting: waiting.map(printFiring),
    backfill:
      backfill === undefined
        ? null
        : { next: formatRfc3339(backfill.dueMs), until: formatRfc3339(backfill.endMs) },
    results: results.map(printResult),
    calls: status.callCount,
    failures_in_row: status.failuresInRow,
    revision: status.revision,
    created_at: formatRfc3339(status.createdAtMs),
    modified_at: formatRfc3339(status.modifiedAtMs),
    definition: toScheduleDefinitionJson(definition),
  };
}

/**
 * Converts a schedule to the API's JSON form, and adds its upcoming due times. Lists leave those
 * out.
 */
export function toScheduleReplyWithUpcoming(status: ScheduleStatus): ScheduleReply {
  return { ...toScheduleReply(status), upcoming: upcomingOf(status).map(formatRfc3339) };
}

/** Returns the next due times, or none while the schedule is paused. */
function upcomingOf({ definition, next, pause, dueCallCount }: ScheduleStatus): readonly number[] {
  const { callsMax = Infinity } = definition;
  const countMax = Math.min(UPCOMING_MAX, callsMax - dueCallCount);
  const times: number[] = [];
  let due = pause === undefined ? next : undefined;
  while (due !== undefined && times.length < countMax) {
    times.push(due.dueMs);
    due = nextDueOf(definition, due.dueMs);
  }
  return times;
}

function printFiring({ dueMs, cause }: ScheduleFiring): ScheduleFiringReply {
  return { due: formatRfc3339(dueMs), cause };
}

function printRun(run: ScheduleRun) {
  const { invocationId: invocation_id, startedAtMs } = run;
  return { ...printFiring(run), invocation_id, started_at: formatRfc3339(startedAtMs) };
}

function printResult(result: ScheduleResult): ScheduleFiringResult {
  const { outcome, atMs, invocationId, reason, untilMs } = result;
  return {
    ...printFiring(result),
    outcome,
    at: formatRfc3339(atMs),
    invocation_id: invocationId ?? null,
    reason: reason ?? null,
    ...(untilMs === undefined ? {} : { until: formatRfc3339(untilMs) }),
  };
}

import { parseDurationMs } from "#base/duration";
import { DurationError } from "#base/duration-error";
import { printJson, splitJsonObject } from "#base/json-text";
import { DRAINED_HEADER } from "#core/api-types/schedules";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import {
  DUE_PLACEHOLDER,
  type Header,
  type ScheduleDefinition,
  type ScheduledCallee,
  type ScheduleTiming,
} from "#core/model/index";
import { findCronProblem, firstDueTimeAfter, parseLocalTime } from "#core/schedules/index";
import { parseDateMs } from "#platform/parse-date";
import { buildRetentionAndFlow } from "#runtime/calls/build-call";
import { findHandler } from "#runtime/calls/handler-cache";
import { checkLimitKey } from "#runtime/calls/scope-checks";
import type { SchemaView } from "#runtime/schema/index";
import { describeMissingScope, lacksScope } from "#runtime/schema/scope-rule";
import { invalidField } from "../admin-error.ts";
import type { ScheduleBody } from "./schedule-body.ts";

const PAYLOAD_BYTES_MAX = 1024 * 1024;
const HEADERS_MAX = 100;
const HEADERS_BYTES_MAX = 16 * 1024;
const HEADER_NAME = /^[!#$%&'*+.^_`|~0-9a-z-]+$/;
const HEADER_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
const WITH_OFFSET = /(Z|[+-]\d\d:?\d\d)$/i;
const DATE = /^\d{4}-\d\d-\d\d$/;
/** Headers that only the server sets. Ingress callers cannot set them either. */
const RESERVED = /^(x-restate-|stet-(?!priority$))/;

/** The registered services and the current time, against which a schedule is validated. */
export interface ScheduleValidationContext {
  /**
   * The registered services. If undefined, a schedule may call a handler that is not registered
   * yet.
   */
  readonly schema: SchemaView | undefined;
  readonly nowMs: number;
}

/**
 * Parses and validates a schedule from a request body.
 *
 * @throws AdminError that names the invalid field
 */
export function parseScheduleBody(
  body: ScheduleBody,
  { schema, nowMs }: ScheduleValidationContext,
): ScheduleDefinition {
  const zone = readZone(body.zone);
  const definition: ScheduleDefinition = {
    name: body.name,
    set: body.set,
    call: readCall(body),
    timing: readTiming(body, { zone, nowMs }),
    startMs: body.start === undefined ? undefined : parseTimeField("start", body.start, zone),
    endMs: body.end === undefined ? undefined : parseEndTimeField(body.end, zone),
    callsMax: body.times,
    jitterMs: parseDurationField("jitter", body.jitter ?? "0"),
    overlap: body.overlap ?? "skip",
    catchUp: body.catch_up ?? "last",
    catchUpWindowMs: parseDurationField("catch_up_window", body.catch_up_window ?? "1d"),
    failuresMax: body.pause_after_failures ?? 0,
  };
  checkDueTimes(definition, nowMs);
  if (schema !== undefined) checkCallee(definition, schema);
  return definition;
}

function readCall(body: ScheduleBody): ScheduledCallee {
  const segments = body.call.split("/").map(decodeSegment);
  const [service = "", second = "", third] = segments;
  const isWhole = segments.length >= 2 && segments.length <= 3 && !segments.includes("");
  if (!isWhole) throw invalidField("call", "expected Service/handler or Service/key/handler");
  const { scope } = body;
  const scopeProblem = scope === undefined ? undefined : findScopeNameProblem(scope);
  if (scopeProblem !== undefined) throw invalidField("scope", scopeProblem);
  const limitKey = checkLimitKey(body.limit_key, scope);
  if (!limitKey.ok) {
    const { problem } = limitKey;
    throw invalidField("limit_key", "reason" in problem ? problem.reason : "it needs a scope");
  }
  return {
    service,
    handler: third ?? second,
    key: third === undefined ? undefined : second,
    scope,
    limitKey: limitKey.value,
    headers: readHeaders(body),
    payload: readPayload(body),
    dueMember: body.due_member,
  };
}

function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    throw invalidField("call", `"${segment}" is not percent-encoded correctly`);
  }
}

function readPayload({ json, body, due_member: dueMember }: ScheduleBody): Uint8Array {
  if (json !== undefined && body !== undefined) {
    throw invalidField("body", "there is json already");
  }
  const given = json === undefined ? undefined : printJson(json);
  if (dueMember !== undefined) {
    const isObject = given?.startsWith("{") === true;
    if (given !== undefined && !isObject) throw invalidField("due_member", "json is no object");
    if (body !== undefined) throw invalidField("due_member", "it needs json instead of body");
    if (isObject && splitJsonObject(given).some(([name]) => name === dueMember)) {
      throw invalidField("due_member", `json has a member "${dueMember}" already`);
    }
  }
  const text = body ?? given ?? (dueMember === undefined ? "" : "{}");
  const payload = new TextEncoder().encode(text);
  if (payload.length <= PAYLOAD_BYTES_MAX) return payload;
  const field = body === undefined ? "json" : "body";
  throw invalidField(field, `${payload.length} bytes are more than ${PAYLOAD_BYTES_MAX}`);
}

function readHeaders({ headers = {}, json, due_member }: ScheduleBody): readonly Header[] {
  const read = Object.entries(headers).map(([name, value]): Header => {
    const lower = name.toLowerCase();
    if (!HEADER_NAME.test(lower)) throw invalidField("headers", `"${name}" is no header name`);
    if (RESERVED.test(lower)) throw invalidField("headers", `"${name}" is set by the server`);
    if (!HEADER_VALUE.test(value)) throw invalidField("headers", `the value of "${name}"`);
    if (lower === DRAINED_HEADER && Number.isNaN(parseDateMs(value))) {
      throw invalidField("headers", `"${name}" is no time; stet schedules drain sets it`);
    }
    return [lower, value];
  });
  const bytes = read.reduce((sum, [name, value]) => sum + name.length + value.length, 0);
  if (read.length > HEADERS_MAX || bytes > HEADERS_BYTES_MAX) {
    const limits = `${HEADERS_MAX} headers and ${HEADERS_BYTES_MAX} bytes`;
    throw invalidField("headers", `more than ${limits}`);
  }
  const isJson = json !== undefined || due_member !== undefined;
  const hasType = read.some(([name]) => name === "content-type");
  return isJson && !hasType ? [...read, ["content-type", "application/json"]] : read;
}

function readTiming(
  body: ScheduleBody,
  { zone, nowMs }: { readonly zone: string; readonly nowMs: number },
): ScheduleTiming {
  const { cron, every, at, offset } = body;
  const given = [cron, every, at].filter((value) => value !== undefined);
  if (given.length !== 1) {
    throw invalidField("cron", "exactly one of cron, every and at says when it is due");
  }
  if (offset !== undefined && every === undefined) {
    throw invalidField("offset", "it belongs to every");
  }
  if (cron !== undefined) {
    const timing = { kind: "cron", expression: cron, zone } as const;
    const problem = findCronProblem(cron);
    if (problem !== undefined) throw invalidField("cron", problem);
    try {
      firstDueTimeAfter(timing, nowMs);
    } catch (error) {
      throw invalidField("cron", (error as Error).message.replace("CronPattern: ", ""));
    }
    return timing;
  }
  if (at !== undefined) {
    const timesMs = at.map((time) => parseTimeField("at", time, zone));
    return { kind: "dates", timesMs: [...new Set(timesMs)].sort((a, b) => a - b) };
  }
  const everyMs = parseDurationField("every", every ?? "0");
  if (everyMs < 1_000) throw invalidField("every", "the least is a second");
  return { kind: "interval", everyMs, offsetMs: parseDurationField("offset", offset ?? "0") };
}

/**
 * Cache of valid time zones. Checking a zone takes longer than all other validation of a schedule.
 */
const knownZones = new Set<string>();

function readZone(zone = "UTC"): string {
  if (knownZones.has(zone)) return zone;
  try {
    new Intl.DateTimeFormat("en", { timeZone: zone });
    knownZones.add(zone);
    return zone;
  } catch {
    throw invalidField("zone", `"${zone}" is no time zone; one is "Europe/Berlin"`);
  }
}

/**
 * Parses a time that has a UTC offset, or else a local time in `zone`.
 *
 * @throws AdminError that names the field
 */
export function parseTimeField(field: string, text: string, zone: string): number {
  const timeMs = WITH_OFFSET.test(text) ? parseDateMs(text) : parseLocalTime(text, zone);
  if (timeMs !== undefined && timeMs >= 0) return timeMs;
  throw invalidField(field, `"${text}" is no time; one is "2027-01-31T09:00:00"`);
}

/** Parses the end of a time range. A date without a time includes that whole day. */
export function parseEndTimeField(text: string, zone: string): number {
  return parseTimeField("end", DATE.test(text) ? `${text}T23:59:59` : text, zone);
}

/**
 * Reads a duration, in whole milliseconds.
 *
 * @throws AdminError that names the field
 */
export function parseDurationField(field: string, text: string): number {
  try {
    return Math.round(parseDurationMs(text));
  } catch (error) {
    if (error instanceof DurationError) throw invalidField(field, error.message);
    throw error;
  }
}

function checkDueTimes({ timing, startMs, endMs, call }: ScheduleDefinition, nowMs: number): void {
  if (startMs !== undefined && endMs !== undefined && endMs < startMs) {
    throw invalidField("end", "it is before the start");
  }
  // Fast path: a schedule without start or end is valid if it has a future due time. The checks
  // below also accept schedules whose due times are all in the past.
  if (
    startMs === undefined &&
    endMs === undefined &&
    firstDueTimeAfter(timing, nowMs) !== undefined
  )
    return;
  const firstMs = firstDueTimeAfter(timing, (startMs ?? 0) - 1);
  const field = timing.kind === "cron" ? "cron" : timing.kind === "dates" ? "at" : "every";
  if (firstMs === undefined) throw invalidField(field, "no such time ever comes");
  // A drain also stops a schedule that has never been due.
  if (call.headers.some(([name]) => name === DRAINED_HEADER)) return;
  if (endMs !== undefined && firstMs > endMs) throw invalidField("end", "nothing is due before it");
}

function checkCallee({ call, callsMax, timing }: ScheduleDefinition, schema: SchemaView): void {
  const { service, handler, key } = call;
  const type = schema.serviceType(service);
  if (type === undefined) {
    throw invalidField("call", `service "${service}" is not registered`, "SERVICE_NOT_FOUND");
  }
  const entry = findHandler(schema, call);
  if (entry === undefined) {
    const known = schema.handlerNames(service).join(", ");
    const reason = `service "${service}" has no handler "${handler}"; it has ${known}`;
    throw invalidField("call", reason, "HANDLER_NOT_FOUND");
  }
  if (type === "service" && key !== undefined) {
    throw invalidField("call", `service "${service}" has no keys: write ${service}/${handler}`);
  }
  if (type !== "service" && key === undefined) {
    throw invalidField("call", `"${service}" has keys: write ${service}/key/${handler}`);
  }
  if (lacksScope(schema, call)) {
    throw invalidField("scope", describeMissingScope(service), "SCOPE_REQUIRED");
  }
  const isOnce = callsMax === 1 || (timing.kind === "dates" && timing.timesMs.length === 1);
  if (entry.resolved.handlerType === "workflow" && !isOnce && !key?.includes(DUE_PLACEHOLDER)) {
    const example = `${service}/${key}-${DUE_PLACEHOLDER}/${handler}`;
    const reason = `a workflow runs once for each key: put ${DUE_PLACEHOLDER} into it`;
    throw invalidField("call", `${reason}, as in ${example}`);
  }
  const target = { ...entry.plainTarget, key, scope: call.scope };
  const firing = { ...call, target, wayIn: "schedule" } as const;
  const { problem } = buildRetentionAndFlow(entry, firing, { hasIdempotencyKey: false });
  if (problem !== undefined) throw invalidField("call", problem);
}

/** Reads the schedules that handlers declare in the metadata `stet.schedule`. */
import { z } from "zod";
import { isJson, parseJsonKeepingText } from "#base/json-text";
import { encodePathSegment } from "#base/url-path";
import { CODE_SCHEDULE_SET } from "#core/api-types/schedules";
import { DUE_PLACEHOLDER, type ScheduleDefinition } from "#core/model/index";
import type { StoredService } from "#runtime/schema/schema-document";
import { SCHEDULE_METADATA } from "#runtime/schema/service-schedules";
import { AdminError } from "../admin-error.ts";
import { describeValidationError, describeValidationIssue } from "../shape-problem.ts";
import { parseScheduleBody, type ScheduleValidationContext } from "./read-schedule.ts";
import { type ScheduleBody, scheduleSchema } from "./schedule-body.ts";

/** Both bounds are for one handler. Every node keeps all metadata in memory. */
const DECLARED_SCHEDULES_MAX = 100;
const DECLARED_SCHEDULES_BYTES_MAX = 32 * 1024;

const entrySchema = scheduleSchema
  .omit({ call: true, set: true })
  .partial({ name: true })
  .extend({ key: z.string().min(1).optional() });

export interface DeclaredSchedules {
  /** The valid schedules, by name. */
  readonly definitions: ReadonlyMap<string, ScheduleDefinition>;
  /** Has a sentence for each handler with a wrong declaration. */
  readonly problems: readonly string[];
}

export function readDeclaredSchedules(
  services: readonly StoredService[],
  context: ScheduleValidationContext,
): DeclaredSchedules {
  const definitions = new Map<string, ScheduleDefinition>();
  const problems: string[] = [];
  for (const service of services) {
    for (const { name: handler, metadata } of service.handlers) {
      try {
        for (const entry of readEntries(metadata?.[SCHEDULE_METADATA] ?? "[]")) {
          const body = toBody(entry, service, handler);
          if (definitions.has(body.name))
            throw wrong(`two schedules have the name '${body.name}'. Give each its own name`);
          definitions.set(body.name, parseScheduleBody(body, context));
        }
      } catch (error) {
        if (!(error instanceof AdminError)) throw error;
        const needsTenant = error.code === "SCOPE_REQUIRED";
        const reason = needsTenant ? NEEDS_TENANT : error.message;
        problems.push(`The schedule of ${service.name}/${handler} is wrong: ${reason}`);
      }
    }
  }
  return { definitions, problems };
}

const NEEDS_TENANT =
  'its service requires a scope. Give the schedule a tenant ("scope" in plain metadata), ' +
  'or the service the scope "none"';

function readEntries(text: string): readonly unknown[] {
  const remedy = 'Use "stet schedules apply" for more';
  if (Buffer.byteLength(text) > DECLARED_SCHEDULES_BYTES_MAX)
    throw wrong(`it has more than ${DECLARED_SCHEDULES_BYTES_MAX} bytes. ${remedy}`);
  if (!isJson(text)) throw wrong(`${SCHEDULE_METADATA} must be JSON, such as {"cron":"0 3 * * *"}`);
  const list = text.trimStart().startsWith("[") ? text : `[${text}]`;
  const entries = parseJsonKeepingText(list, ["*", "json"]) as readonly unknown[];
  if (entries.length <= DECLARED_SCHEDULES_MAX) return entries;
  throw wrong(`it lists more than ${DECLARED_SCHEDULES_MAX} schedules. ${remedy}`);
}

function toBody(entry: unknown, service: StoredService, handler: string): ScheduleBody {
  const { key: givenKey, name: givenName, ...fields } = check(entrySchema, entry);
  // The name is part of a workflow's key, so that two schedules never share a run.
  const runKey = [givenName, DUE_PLACEHOLDER].filter(Boolean).join("-");
  const key = givenKey ?? (service.type === "workflow" ? runKey : undefined);
  if (key === undefined && service.type !== "service") throw wrong("it needs the key of an object");
  if (key !== undefined && service.type === "service") throw wrong("its service has no keys");
  const path = key === undefined ? [service.name, handler] : [service.name, key, handler];
  return check(scheduleSchema, {
    ...fields,
    name: givenName ?? [service.name, handler, fields.scope, givenKey].filter(Boolean).join("."),
    call: path.map(encodePathSegment).join("/"),
    set: CODE_SCHEDULE_SET,
  });
}

function check<T>(schema: z.ZodType<T>, value: unknown): T {
  const result = schema.safeParse(value, { error: describeValidationIssue });
  if (result.success) return result.data;
  throw wrong(describeValidationError(result.error));
}

function wrong(reason: string): AdminError {
  return new AdminError("INVALID_ARGUMENT", reason);
}

import { z } from "zod";
import type {
  ApplyDeclaredSetReply,
  ScheduleList,
  TriggerScheduleReply,
} from "#core/api-types/schedules";
import { parseInvocationId, type ScheduleStatus, scheduleIdOf } from "#core/model/index";
import { mapInSlices } from "#platform/in-slices";
import type { Identity } from "#security/auth/identity";
import { mayUseOperation, seesPayloads } from "#security/permissions/roles";
import { invalidField } from "../admin-error.ts";
import { queryBooleanSchema, queryIntegerSchema } from "../request-body.ts";
import { route } from "../route.ts";
import { applyScheduleSetPlan, planScheduleSet } from "../schedules/apply-set.ts";
import { pauseOrResumeSchedules } from "../schedules/pause-many.ts";
import { toScheduleReply, toScheduleReplyWithUpcoming } from "../schedules/print-schedule.ts";
import {
  parseDurationField,
  parseEndTimeField,
  parseScheduleBody,
  parseTimeField,
} from "../schedules/read-schedule.ts";
import { scheduleSchema } from "../schedules/schedule-body.ts";
import {
  changeSchedule,
  findSchedule,
  putSchedule,
  scheduleContextOf,
} from "../schedules/stored-schedules.ts";
import { applyScheduleSetWithProgress, NDJSON_CONTENT_TYPE } from "../schedules/stream-progress.ts";

const PATH = "/stet/schedules/{name}";
const PAGE_DEFAULT = 100;
const PAGE_MAX = 1_000;
const BACKFILL_PACE = "1s";
const SET_MAX = 10_000;
const about = { subject: "schedules", tag: "schedule" } as const;
const refusesBodyIn = "json";

const force = queryBooleanSchema().describe("Also if the handler is not registered yet");

const listSchedules = route({
  ...about,
  method: "GET",
  path: "/stet/schedules",
  operationId: "list_schedules",
  access: "read-payloads",
  withholdsPayloads: true,
  keepsLimits: true,
  summary: "List schedules, page by page and in no particular order",
  query: z.object({
    limit: queryIntegerSchema(1).max(PAGE_MAX).default(PAGE_DEFAULT),
    after: z.string().optional().describe("The next_page of the page before"),
  }),
  replies: { 200: "Schedules, and next_page unless these are the last" },
  errors: [400, 503],
  records: "path",

  async handle({ query: { limit, after }, identity }, { schedules }) {
    const parsed = after === undefined ? undefined : parseInvocationId(after);
    if (parsed?.ok === false) throw invalidField("after", "it is no next_page");
    const found: ScheduleStatus[] = [];
    for await (const page of schedules(parsed === undefined ? {} : { after: parsed.value })) {
      found.push(...page);
      if (found.length > limit) break;
    }
    const shown = found.slice(0, limit);
    const last = found.length > limit ? shown.at(-1) : undefined;
    const next_page = last === undefined ? null : scheduleIdOf(last.definition.name);
    const printed = await mapInSlices(shown, (status) =>
      toScheduleReply(shownTo(identity, status)),
    );
    return { status: 200, json: { schedules: printed, next_page } satisfies ScheduleList };
  },
});

const getSchedule = route({
  ...about,
  method: "GET",
  path: PATH,
  operationId: "get_schedule",
  access: "read-payloads",
  withholdsPayloads: true,
  keepsLimits: true,
  summary: "Get a schedule with its next time and last results",
  replies: { 200: "The schedule" },
  errors: [404, 503],
  records: "path",

  async handle({ params, identity }, services) {
    const status = await findSchedule(services, params["name"] ?? "");
    return { status: 200, json: toScheduleReplyWithUpcoming(shownTo(identity, status)) };
  },
});

/**
 * Removes the payload and headers of the scheduled call, unless the client may read payloads or
 * change schedules.
 */
function shownTo({ roles }: Identity, status: ScheduleStatus): ScheduleStatus {
  if (seesPayloads(roles) || mayUseOperation(roles, createSchedule.operation)) return status;
  const { definition } = status;
  const call = { ...definition.call, payload: new Uint8Array(0), headers: [] };
  return { ...status, definition: { ...definition, call } };
}

const createSchedule = route({
  ...about,
  method: "POST",
  path: "/stet/schedules",
  operationId: "create_schedule",
  access: "change",
  summary: "Create a schedule",
  refusesBodyIn,
  query: z.object({ force }),
  body: scheduleSchema,
  keeps: ["json"],
  replies: { 201: "The schedule" },
  errors: [400, 404, 409, 503],
  bodySize: "payloads",
  records: ({ body }) => ({ target: [body.name, body.scope], call: body.call }),

  async handle({ body, query }, services) {
    await putSchedule(
      services,
      parseScheduleBody(body, scheduleContextOf(services, query.force)),
      0,
    );
    return {
      status: 201,
      json: toScheduleReplyWithUpcoming(await findSchedule(services, body.name)),
    };
  },
});

const replaceSchedule = route({
  ...about,
  method: "PUT",
  path: PATH,
  operationId: "put_schedule",
  access: "change",
  summary: "Create or change a schedule; its results and running calls stay",
  refusesBodyIn,
  query: z.object({
    force,
    revision: queryIntegerSchema()
      .optional()
      .describe("Refuse if it was changed since this revision; 0: if there is one"),
  }),
  body: scheduleSchema.partial({ name: true }),
  keeps: ["json"],
  replies: { 200: "The schedule" },
  errors: [400, 404, 409, 503],
  bodySize: "payloads",
  records: ({ body }) => ({ target: [body.name, body.scope], call: body.call }),

  async handle({ params, body, query }, services) {
    const { name = "" } = params;
    if (body.name !== undefined && body.name !== name) {
      throw invalidField("name", `the path says "${name}"`);
    }
    const definition = parseScheduleBody(
      { ...body, name },
      scheduleContextOf(services, query.force),
    );
    await putSchedule(services, definition, query.revision);
    return { status: 200, json: toScheduleReplyWithUpcoming(await findSchedule(services, name)) };
  },
});

const deleteSchedule = route({
  ...about,
  method: "DELETE",
  path: PATH,
  operationId: "delete_schedule",
  access: "change",
  summary: "Delete a schedule; running calls continue",
  replies: { 204: "It is gone" },
  errors: [404, 503],
  records: "path",

  async handle({ params }, services) {
    await changeSchedule(services, params["name"] ?? "", { kind: "delete" });
    return { status: 204 };
  },
});

const SUMMARIES = {
  pause: "Pause a schedule: it makes no calls until it is resumed",
  resume: "Resume a schedule; missed times are skipped",
} as const;

const pauses = (["pause", "resume"] as const).map((kind) =>
  route({
    ...about,
    method: "POST",
    path: `${PATH}/${kind}`,
    operationId: `${kind}_schedule`,
    access: "change",
    summary: SUMMARIES[kind],
    replies: { 200: "The schedule" },
    errors: [404, 503],
    records: "path",

    async handle({ params }, services) {
      const { name = "" } = params;
      await changeSchedule(services, name, { kind });
      return { status: 200, json: toScheduleReplyWithUpcoming(await findSchedule(services, name)) };
    },
  }),
);

const JOINT_SUMMARIES = {
  pause: "Pause the schedules of a set, or all, until they are resumed together",
  resume: "Resume schedules that were paused together; others stay paused",
} as const;

const jointPauses = (["pause", "resume"] as const).map((kind) =>
  route({
    ...about,
    method: "POST",
    path: `/stet/${kind}-schedules`,
    operationId: `${kind}_schedules`,
    access: "change",
    summary: JOINT_SUMMARIES[kind],
    query: z.object({ set: z.string().optional().describe("All if absent") }),
    replies: { 200: "Names of those that it changed, and of others that are paused" },
    errors: [503],
    records: ({ query }) => ({ target: [query.set] }),

    async handle({ query: { set }, signal }, services) {
      return {
        status: 200,
        json: await pauseOrResumeSchedules(services, { kind, set }, { signal }),
      };
    },
  }),
);

const triggerSchedule = route({
  ...about,
  method: "POST",
  path: `${PATH}/trigger`,
  operationId: "trigger_schedule",
  access: "change",
  summary: "Call the handler of a schedule now, in addition to its times",
  replies: { 200: "The id of the call", 202: "It waits for the end of the call before" },
  errors: [404, 409, 503],
  records: "path",

  async handle({ params }, services) {
    const reply = await changeSchedule(services, params["name"] ?? "", { kind: "trigger" });
    if (reply.kind !== "submitted")
      return { status: 202, json: { invocation_id: null } satisfies TriggerScheduleReply };
    return {
      status: 200,
      json: { invocation_id: reply.invocationId } satisfies TriggerScheduleReply,
    };
  },
});

const backfillSchedule = route({
  ...about,
  method: "POST",
  path: `${PATH}/backfill`,
  operationId: "backfill_schedule",
  access: "change",
  summary: "Call for each time of a past range, one after the other",
  refusesBodyIn,
  body: z.strictObject({
    start: z.string().describe("First time that may be due"),
    end: z
      .string()
      .optional()
      .describe("Last time that may be due; a date alone means all of that day. Now if absent"),
    every: z.string().default(BACKFILL_PACE).describe("Time between two calls"),
  }),
  replies: { 202: "The schedule: calls begin now" },
  errors: [400, 404, 409, 503],
  records: ({ body }) => ({ start: body.start, end: body.end }),

  async handle({ params, body }, services) {
    const { name = "" } = params;
    const { definition } = await findSchedule(services, name);
    const zone = definition.timing.kind === "cron" ? definition.timing.zone : "UTC";
    const startMs = parseTimeField("start", body.start, zone);
    const nowMs = services.clock.nowMs();
    if (startMs > nowMs) throw invalidField("start", "it has not come yet");
    const endMs = body.end === undefined ? nowMs : parseEndTimeField(body.end, zone);
    if (endMs < startMs) throw invalidField("end", "it is before the start");
    if (endMs > nowMs) throw invalidField("end", "it has not come yet");
    const everyMs = parseDurationField("every", body.every);
    await changeSchedule(services, name, { kind: "backfill", startMs, endMs, everyMs });
    return { status: 202, json: toScheduleReplyWithUpcoming(await findSchedule(services, name)) };
  },
});

const putScheduleSet = route({
  ...about,
  method: "PUT",
  path: "/stet/schedule-sets/{set}",
  operationId: "put_schedule_set",
  access: "change",
  summary:
    "Create and change the schedules of a set as declared, and delete the others of " + "the set",
  refusesBodyIn,
  query: z.object({
    force,
    dry_run: queryBooleanSchema().describe("Only tell what would change"),
    replace: queryBooleanSchema().describe(
      "Also take schedules from other sets, and delete all of this one if none is declared",
    ),
  }),
  body: z.strictObject({
    schedules: z.array(scheduleSchema.omit({ set: true })).max(SET_MAX),
  }),
  keeps: ["schedules", "*", "json"],
  replies: {
    200:
      "What was done to each schedule, or would be. " +
      `With accept: ${NDJSON_CONTENT_TYPE} lines say how far it is`,
  },
  errors: [400, 404, 409, 503],
  bodySize: "payloads",
  dryRun: { in: "query", as: "dry_run" },
  records: ({ body, query }) => ({
    target: [body.schedules.map(({ name }) => name)],
    replace: query.replace,
  }),

  async handle({ params, body, query, accept, signal }, services) {
    const { set = "" } = params;
    const declared = { set, bodies: body.schedules, isReplacing: query.replace === true };
    const plan = await planScheduleSet(
      services,
      declared,
      scheduleContextOf(services, query.force),
    );
    const { changes } = plan;
    if (query.dry_run === true)
      return { status: 200, json: { changes } satisfies ApplyDeclaredSetReply };
    if (accept?.includes(NDJSON_CONTENT_TYPE)) {
      return { status: 200, stream: applyScheduleSetWithProgress(plan, services, { signal }) };
    }
    await applyScheduleSetPlan(plan, services, { signal });
    return { status: 200, json: { changes } satisfies ApplyDeclaredSetReply };
  },
});

export const PUT_SCHEDULE_SET_OPERATION = putScheduleSet.operation;

export const scheduleRoutes = [
  listSchedules,
  createSchedule,
  getSchedule,
  replaceSchedule,
  deleteSchedule,
  ...pauses,
  ...jointPauses,
  triggerSchedule,
  backfillSchedule,
  putScheduleSet,
];

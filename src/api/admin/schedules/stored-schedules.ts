import type { ErrorCode } from "#core/errors/index";
import { type ScheduleDefinition, type ScheduleStatus, scheduleIdOf } from "#core/model/index";
import type { PartitionReply, ScheduleRefusal, ScheduleRequest } from "#runtime/partition/index";
import { AdminError } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import type { ScheduleValidationContext } from "./read-schedule.ts";

export type ScheduleServices = Pick<AdminServices, "partitions" | "schedules">;

const REFUSALS: Readonly<Record<ScheduleRefusal, readonly [ErrorCode, string]>> = {
  differs: ["SCHEDULE_CONFLICT", "was changed since it was read"],
  gone: ["SCHEDULE_CONFLICT", "was removed since it was read"],
  busy: ["SCHEDULE_CONFLICT", "has a call that has not ended, and leaves out what overlaps"],
  "handler-unknown": ["HANDLER_NOT_FOUND", "calls a handler that is not registered"],
  "scope-required": ["SCOPE_REQUIRED", "has no scope, and its service requires one"],
  "invalid-call": ["INVALID_ARGUMENT", "makes a call that is refused: its last result says why"],
  "nothing-due": ["INVALID_ARGUMENT", "has no time in this range"],
  "upgrade-unfinished": [
    "FEATURE_DISABLED",
    'cannot be stored before the upgrade is finished: run "stet cluster finish-upgrade"',
  ],
};

/** Returns the schedule with this name, or throws `SCHEDULE_NOT_FOUND`. */
export async function findSchedule(
  { schedules }: Pick<ScheduleServices, "schedules">,
  name: string,
): Promise<ScheduleStatus> {
  for await (const [status] of schedules({ name })) if (status !== undefined) return status;
  throw notFound(name);
}

/**
 * Returns the context for validating schedules. `isForced` allows handlers that are not registered
 * yet.
 */
export function scheduleContextOf(
  { registry, clock }: Pick<AdminServices, "registry" | "clock">,
  isForced = false,
): ScheduleValidationContext {
  return { schema: isForced ? undefined : registry.view(), nowMs: clock.nowMs() };
}

/**
 * Creates or replaces a schedule.
 *
 * @param expected the revision to replace: 0 if the schedule must not exist, undefined for any
 * @param afterMs the time after which it is due, if that is not now
 */
export async function putSchedule(
  { partitions }: Pick<ScheduleServices, "partitions">,
  definition: ScheduleDefinition,
  expected?: number,
  afterMs?: number,
): Promise<void> {
  const { name } = definition;
  const request = { kind: "put-schedule", definition, expected, afterMs } as const;
  const reply = await partitions.request(scheduleIdOf(name), request);
  if (reply.kind === "schedule-refused" && reply.reason === "differs" && expected === 0) {
    throw new AdminError("SCHEDULE_CONFLICT", `The schedule '${name}' exists already`);
  }
  accept(name, reply);
}

/** Applies a request, such as pause, trigger or delete, to an existing schedule. */
export async function changeSchedule(
  { partitions }: Pick<ScheduleServices, "partitions">,
  name: string,
  scheduleRequest: ScheduleRequest,
): Promise<PartitionReply> {
  const scheduleId = scheduleIdOf(name);
  const request = { kind: "change-schedule", scheduleId, change: scheduleRequest } as const;
  return accept(name, await partitions.request(scheduleId, request));
}

function accept(name: string, reply: PartitionReply): PartitionReply {
  if (reply.kind === "not-found") throw notFound(name);
  if (reply.kind !== "schedule-refused") return reply;
  const [code, words] = REFUSALS[reply.reason];
  throw new AdminError(code, `The schedule '${name}' ${words}`);
}

function notFound(name: string): AdminError {
  return new AdminError("SCHEDULE_NOT_FOUND", `There is no schedule '${name}'`);
}

import type { BulkScheduleChange } from "#core/api-types/schedules";
import type { ScheduleStatus } from "#core/model/index";
import { scheduleStateOf } from "#core/schedules/index";
import type { AdminServices } from "../admin-services.ts";
import { changeSchedule, type ScheduleServices } from "./stored-schedules.ts";
import { type BulkScheduleWriteOptions, writeSchedules } from "./write-many.ts";

/**
 * Pauses all schedules or those of one set, or resumes the schedules that were paused in this way.
 */
export async function pauseOrResumeSchedules(
  services: ScheduleServices & Pick<AdminServices, "pause">,
  { kind, set }: { readonly kind: "pause" | "resume"; readonly set: string | undefined },
  { signal }: BulkScheduleWriteOptions,
): Promise<BulkScheduleChange> {
  const chosen: string[] = [];
  const others: string[] = [];
  for await (const page of services.schedules(set === undefined ? {} : { set })) {
    for (const status of page) {
      const { name } = status.definition;
      if (isMeant(status, kind)) chosen.push(name);
      else if (status.pause !== undefined) others.push(name);
    }
  }
  const { pause } = services;
  const request = kind === "pause" ? ({ kind, isJoint: true } as const) : { kind };
  await writeSchedules(chosen, (name) => changeSchedule(services, name, request), {
    pause,
    signal,
  });
  return { changed: chosen.sort(), left_paused: others.sort() };
}

function isMeant(status: ScheduleStatus, kind: "pause" | "resume"): boolean {
  return kind === "pause" ? scheduleStateOf(status) === "active" : status.pause?.isJoint === true;
}

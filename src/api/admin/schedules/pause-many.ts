import type { BulkScheduleChange } from "#core/api-types/schedules";
import type { ScheduleStatus } from "#core/model/index";
import { stateOf } from "#core/schedules/index";
import type { AdminServices } from "../admin-services.ts";
import { change, type ScheduleServices } from "./stored-schedules.ts";
import { type ChangeFollower, writeMany } from "./write-many.ts";

/**
 * Pauses all schedules or those of one set, or resumes the schedules that were paused in this way.
 */
export async function pauseMany(
  services: ScheduleServices & Pick<AdminServices, "pause">,
  { kind, set }: { readonly kind: "pause" | "resume"; readonly set: string | undefined },
  { signal }: ChangeFollower,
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
  const asked = kind === "pause" ? ({ kind, isJoint: true } as const) : { kind };
  await writeMany(chosen, (name) => change(services, name, asked), { pause, signal });
  return { changed: chosen.sort(), left_paused: others.sort() };
}

function isMeant(status: ScheduleStatus, kind: "pause" | "resume"): boolean {
  return kind === "pause" ? stateOf(status) === "active" : status.pause?.isJoint === true;
}

/** Requests for schedules. */

import type { ScheduleList, ScheduleReply, TriggerScheduleReply } from "#core/api-types/schedules";
import { request } from "./client.ts";

const keeps = ["definition", "json"];
const PATH = ["stet", "schedules"] as const;
const PAGES_MAX = 10;

/** Lists up to 10,000 schedules, sorted by name. */
export async function listSchedules(signal: AbortSignal): Promise<readonly ScheduleReply[]> {
  const found: ScheduleReply[] = [];
  let after: string | undefined;
  for (let page = 0; page < PAGES_MAX; page++) {
    const query = { limit: "1000", after };
    const { schedules, next_page } = await request<ScheduleList>(PATH, { query, signal });
    found.push(...schedules);
    if (next_page === null) break;
    after = next_page;
  }
  return found.toSorted((left, right) => left.name.localeCompare(right.name));
}

export function getSchedule(name: string, signal: AbortSignal): Promise<ScheduleReply> {
  return request([...PATH, name], { signal, keeps });
}

/**
 * Creates or replaces a schedule.
 * @param revision the revision that was read, or 0 for a new schedule
 */
export function putSchedule(
  name: string,
  definition: unknown,
  revision: number,
): Promise<ScheduleReply> {
  const query = { revision: String(revision) };
  return request([...PATH, name], { method: "PUT", json: definition, query, keeps });
}

export function changeSchedule(
  name: string,
  change: "pause" | "resume" | "trigger",
): Promise<ScheduleReply | TriggerScheduleReply> {
  return request([...PATH, name, change], { method: "POST" });
}

export function deleteSchedule(name: string): Promise<void> {
  return request([...PATH, name], { method: "DELETE" });
}

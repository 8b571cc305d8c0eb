import type { ScheduleList, ScheduleReply } from "#core/api-types/schedules";
import type { AdminClient, AdminRequest } from "../admin-client.ts";

export const SCHEDULES_PATH = "/stet/schedules";
const PAGE = 1_000;

/**
 * Reads or changes one schedule. The schedule's input stays unparsed, so that it is not altered.
 */
export function sendScheduleRequest(
  client: AdminClient,
  path: string,
  request: AdminRequest = {},
): Promise<ScheduleReply> {
  return client.call(path, { ...request, keeps: ["definition", "json"] });
}

/** Returns all schedules, sorted by name. */
export async function readSchedules(client: AdminClient): Promise<readonly ScheduleReply[]> {
  const schedules: ScheduleReply[] = [];
  for (let after: string | undefined; ;) {
    const page = await client.call<ScheduleList>(SCHEDULES_PATH, {
      query: { limit: PAGE, after },
      keeps: ["schedules", "*", "definition", "json"],
    });
    schedules.push(...page.schedules);
    if (page.next_page === null) break;
    after = page.next_page;
  }
  return schedules.sort((left, right) => (left.name < right.name ? -1 : 1));
}

/** Schedules, as `/stet/schedules` answers them. */
import { request } from "./client.ts";

export interface Firing {
  readonly due: string;
  readonly cause: string;
}

export interface ScheduleResult extends Firing {
  readonly outcome: "succeeded" | "failed" | "skipped" | "missed";
  readonly at: string;
  readonly invocation_id: string | null;
  readonly reason: string | null;
  /** The last of several due times that were left out in a row. */
  readonly until?: string;
}

export interface Schedule {
  readonly name: string;
  readonly state: "active" | "paused" | "stopped" | "finished";
  readonly sentence: string;
  readonly when: string;
  readonly next: string | null;
  readonly running: readonly (Firing & { readonly invocation_id: string })[];
  readonly waiting: readonly Firing[];
  readonly results: readonly ScheduleResult[];
  readonly calls: number;
  readonly failures_in_row: number;
  readonly revision: number;
  readonly definition: Readonly<Record<string, unknown>> & { readonly call: string };
}

interface ScheduleList {
  readonly schedules: readonly Schedule[];
  readonly next_page: string | null;
}

const keeps = ["definition", "json"];
const PATH = ["stet", "schedules"] as const;
const PAGES_MAX = 10;

/** The first ten thousand, by name. */
export async function listSchedules(signal: AbortSignal): Promise<readonly Schedule[]> {
  const found: Schedule[] = [];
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

export function getSchedule(name: string, signal: AbortSignal): Promise<Schedule> {
  return request([...PATH, name], { signal, keeps });
}

/** @param revision that was read; 0 for a new one */
export function putSchedule(
  name: string,
  definition: unknown,
  revision: number,
): Promise<Schedule> {
  const query = { revision: String(revision) };
  return request([...PATH, name], { method: "PUT", json: definition, query, keeps });
}

export function changeSchedule(
  name: string,
  change: "pause" | "resume" | "trigger",
): Promise<Schedule> {
  return request([...PATH, name, change], { method: "POST" });
}

export function deleteSchedule(name: string): Promise<void> {
  return request([...PATH, name], { method: "DELETE" });
}

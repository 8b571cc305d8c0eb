/** When objects expire, as the admin API, the commands and the console say it. */

/** A forecast counts the objects that expire within each of these times, and the rest. */
export const EXPIRY_SPANS = [
  ["an hour", 60 * 60_000],
  ["a day", 24 * 60 * 60_000],
  ["7 days", 7 * 24 * 60 * 60_000],
  ["30 days", 30 * 24 * 60 * 60_000],
  ["a year", 365 * 24 * 60 * 60_000],
] as const;

/** The numbers of one page of a forecast. Those of all pages add up. */
export interface ExpiryCounts {
  /** Objects with state. Each is also in `at_once` or in one place of `later`. */
  readonly objects: number;
  /** Those that have been idle for long enough already. */
  readonly at_once: number;
  /** The others, unless they are written again: by `EXPIRY_SPANS`, and then the rest. */
  readonly later: readonly number[];
  /** A partition still walks over its objects after a change, and lets none expire until then. */
  readonly is_walking: boolean;
}

/** `GET /stet/services/{service}/expiry` */
export interface ExpiryForecast extends ExpiryCounts {
  readonly service: string;
  /** The time that the numbers are for; null if the objects never expire. */
  readonly expires_after: string | null;
  /** The handler that runs first, and may keep an object. */
  readonly on_expiry: string | null;
  /** Null if all objects are counted. */
  readonly next_page: string | null;
}

/** In the view of an object that has state, if its service has an expiry. */
export interface ObjectExpiry {
  /** Unless it is written again, or in use then. */
  readonly at: string;
  readonly handler: string | null;
  readonly is_walking: boolean;
}

export function addCounts(left: ExpiryCounts, right: ExpiryCounts): ExpiryCounts {
  return {
    objects: left.objects + right.objects,
    at_once: left.at_once + right.at_once,
    later: right.later.map((count, i) => count + (left.later[i] ?? 0)),
    is_walking: left.is_walking || right.is_walking,
  };
}

/** Reads the pages behind the first, and adds them up. */
export async function finishForecast(
  first: ExpiryForecast,
  read: (query: { expires_after: string; after: string }, objects: number) => Promise<unknown>,
): Promise<ExpiryForecast> {
  let sum = first;
  while (sum.next_page !== null) {
    const query = { expires_after: first.expires_after ?? "never", after: sum.next_page };
    const page = (await read(query, sum.objects)) as ExpiryForecast;
    sum = { ...first, ...addCounts(sum, page), next_page: page.next_page };
  }
  return sum;
}

/** Such as `Chat has 120 objects. 20 expire at once, 100 within 7 days.` */
export function describeForecast(forecast: ExpiryForecast): string {
  const { service, objects, at_once, later, expires_after, on_expiry } = forecast;
  const number = (count: number) => count.toLocaleString("en");
  const noun = objects === 1 ? "object" : "objects";
  const has = `${service} has ${number(objects)} ${noun} with state.`;
  if (expires_after === null || objects === 0) return `${has} None expires.`;
  const others = later.flatMap((count, i) => {
    const span = EXPIRY_SPANS[i]?.[0];
    return count === 0 ? [] : `, ${number(count)} ${span ? `within ${span}` : "later"}`;
  });
  const first = on_expiry === null ? "" : ` The handler ${on_expiry} runs first for each.`;
  const when = `${number(at_once)} would expire at once${others.join("")}`;
  return `${has} After ${expires_after} without a write, ${when}.${first}`;
}

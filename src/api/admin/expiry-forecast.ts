/**
 * Forecasts how many virtual objects an idle expiry setting would delete, and when. It changes
 * nothing.
 */

import { formatDuration } from "#base/duration";
import { decodeJson } from "#base/json-bytes";
import { addExpiryCounts, type ExpiryCounts, type ExpiryForecast } from "#core/api-types/expiry";
import { formatAllows } from "#core/records/formats";
import type { SchemaSnapshot } from "#runtime/schema/index";
import { type ObjectSettings, objectSettingsOf } from "#runtime/schema/object-settings";
import { AdminError } from "./admin-error.ts";
import type { AdminServices } from "./admin-services.ts";
import { parsePageCursor, printPageCursor } from "./page-cursor.ts";
import { queryPartition } from "./views/inspectors.ts";
import type { ObjectExpiryResponse } from "./views/object-expiry.ts";

/**
 * One page of an expiry forecast reads at most this many rows, counting those of other services. It
 * also ends after `PAGE_MS_MAX`.
 */
const PAGE_ROWS_MAX = 100_000;
const PAGE_MS_MAX = 1_000;

type Services = Pick<AdminServices, "inspection" | "clock" | "format">;

export interface ExpiryForecastQuery extends Pick<ObjectSettings, "expiresAfterMs" | "handler"> {
  readonly service: string;
  /** The `next_page` of the previous page. */
  readonly after?: string | undefined;
}

/**
 * Computes one page of the forecast for a service.
 *
 * @throws AdminError `UPGRADE_UNFINISHED` or `INVALID_ARGUMENT`, or the error of a partition
 */
export async function forecastObjectExpiry(
  { inspection, clock, format }: Services,
  { service, expiresAfterMs, handler, after }: ExpiryForecastQuery,
): Promise<ExpiryForecast> {
  if (!formatAllows(format(), "object-catalogue")) {
    const text = 'Objects can expire after "stet cluster finish-upgrade"';
    throw new AdminError("UPGRADE_UNFINISHED", text);
  }
  const endMs = clock.monotonicMs() + PAGE_MS_MAX;
  const { partitionIds, after: first } = parsePageCursor(after, inspection.allPartitionIds);
  let [index, next] = [0, first];
  let counts: ExpiryCounts = { objects: 0, at_once: 0, later: [], is_walking: false };
  let partitionId = partitionIds[index];
  for (let rowCount = 0; partitionId !== undefined && rowCount < PAGE_ROWS_MAX;) {
    const request = { partitionId, service, expiresAfterMs: expiresAfterMs ?? null, after: next };
    const bytes = await queryPartition(inspection, "console.expiry", request);
    const answer = decodeJson<ObjectExpiryResponse>(bytes as Uint8Array);
    counts = addExpiryCounts(counts, answer);
    rowCount += answer.rowCount;
    next = answer.next;
    if (next === null) partitionId = partitionIds[++index];
    if (clock.monotonicMs() > endMs) break;
  }
  return {
    service,
    expires_after: expiresAfterMs === undefined ? null : formatDuration(expiresAfterMs),
    on_expiry: handler ?? null,
    ...counts,
    next_page: partitionId === undefined ? null : printPageCursor(partitionId, next),
  };
}

/**
 * Returns the idle time after which a service's virtual objects expire, or `undefined` if they
 * never do or the service is unknown.
 */
export function objectExpiryMsOf(snapshot: SchemaSnapshot, name: string): number | undefined {
  const service = snapshot.latestRevision(name)?.service;
  return service && objectSettingsOf(service).expiresAfterMs;
}

/**
 * For each service whose idle expiry a registry change sets or shortens, returns the first page of
 * the forecast of expiring objects. Returns `undefined` if no objects are affected.
 */
export async function forecastExpiryChange(
  services: Services,
  before: SchemaSnapshot,
  after: SchemaSnapshot,
): Promise<readonly ExpiryForecast[] | undefined> {
  const forecasts: ExpiryForecast[] = [];
  for (const { service } of after.latestRevisions()) {
    const { expiresAfterMs, handler } = objectSettingsOf(service);
    const beforeMs = objectExpiryMsOf(before, service.name) ?? Number.POSITIVE_INFINITY;
    if (expiresAfterMs === undefined || expiresAfterMs >= beforeMs) continue;
    const page = await forecastObjectExpiry(services, {
      service: service.name,
      expiresAfterMs,
      handler,
    });
    if (page.objects > 0 || page.next_page !== null) forecasts.push(page);
  }
  return forecasts.length === 0 ? undefined : forecasts;
}

/**
 * Applies a change of deployments, or its dry run, and forecasts the virtual objects that will
 * expire sooner because of it. The objects are counted before the change, because the change starts
 * their deletion.
 */
export async function changeWithExpiryForecast<
  Outcome extends { readonly snapshot: SchemaSnapshot },
>(
  services: Services & Pick<AdminServices, "registry">,
  { isDryRun, names }: { readonly isDryRun: boolean; readonly names: readonly string[] },
  change: (isDryRun: boolean) => Promise<Outcome>,
): Promise<Outcome & { readonly expiry?: readonly ExpiryForecast[] | undefined }> {
  const before = services.registry.view();
  // Skip the forecast if none of the services has an object expiry yet, since a first expiry
  // setting deletes nothing immediately. A dry run always gets a forecast.
  const mayRemove = names.some((name) => objectExpiryMsOf(before, name) !== undefined);
  if (!isDryRun && !mayRemove) return change(false);
  const planned = await change(true);
  const expiry = await forecastExpiryChange(services, before, planned.snapshot);
  return { ...(isDryRun ? planned : await change(false)), expiry };
}

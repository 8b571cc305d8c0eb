import { expect, test } from "vitest";
import { forecastObjectExpiry } from "#api/admin/expiry-forecast";
import { countExpiringObjects, type ObjectExpiryQuery } from "#api/admin/views/object-expiry";
import { encodeJson } from "#base/json-bytes";
import { sumExpiryForecastPages } from "#core/api-types/expiry";
import { NEWEST_FORMAT } from "#core/records/formats";
import type { InspectedPartition } from "#runtime/partition/index";

const HOUR_MS = 60 * 60_000;
const NOW_MS = 100 * HOUR_MS;
const ROWS = 60_300;

/** Every third object is of another service; of the others, half have been idle for two hours. */
function rowAt(index: number) {
  const atMs = NOW_MS - (index % 3) * HOUR_MS;
  const instance = `/${index % 3 === 0 ? "Cart" : "Chat"}/${index}`;
  return { instance, value: { hasRows: true, times: { writtenAtMs: atMs, queuedAtMs: 0 } } };
}

const partition = {
  read: async () => ({ expiresAfterMs: NOW_MS, sinceMs: 0 }),
  tables: async () => ({
    instanceRows: async (after: string | undefined, limit: number) => {
      const first = Number(after?.split("/")[2] ?? -1) + 1;
      return Array.from({ length: Math.min(limit, ROWS - first) }, (_, i) => rowAt(first + i));
    },
  }),
} as unknown as InspectedPartition;

function forecast(after?: string, format = NEWEST_FORMAT) {
  const inspect = async ({ request }: { readonly request: ObjectExpiryQuery }) =>
    encodeJson(await countExpiringObjects(partition, request, { nowMs: NOW_MS }));
  const inspection = { allPartitionIds: [0, 1], inspect };
  const services = { inspection, clock: { monotonicMs: () => 0 }, format: () => format };
  const question = { service: "Chat", expiresAfterMs: 2 * HOUR_MS, handler: undefined, after };
  return forecastObjectExpiry(
    services as unknown as Parameters<typeof forecastObjectExpiry>[0],
    question,
  );
}

test("a count that ends within a partition goes on there, and has each object once", async () => {
  const first = await forecast();

  const whole = await sumExpiryForecastPages(first, ({ after }) => forecast(after));

  expect(first.next_page).toMatch(/^1\../);
  expect(whole).toMatchObject({ objects: 80_400, at_once: 40_200, later: [40_200, 0, 0, 0, 0, 0] });
});

test("nothing is counted while leaders of the release before may be asked", async () => {
  await expect(forecast(undefined, 4)).rejects.toThrow("finish-upgrade");
});

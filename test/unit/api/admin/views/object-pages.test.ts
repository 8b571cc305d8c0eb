// A leader may end a page at an object of another tenant: an earlier release ignores limits, and
// every leader stops after so many objects.
import { expect, test } from "vitest";
import { objectRoutes } from "#api/admin/routes/view-objects";
import type { LongPollQuery } from "#api/admin/views/live-responses";
import { listPermittedObjects, type ObjectPageQuery } from "#api/admin/views/object-list";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { ObjectList } from "#core/api-types/views";
import { serviceInstanceKeyOf } from "#core/model/index";
import type { InspectorClient } from "#runtime/partition/index";

const KEYS = ["a-other", "b-other", "c-own", "d-other", "e-other", "f-other", "g-own", "h-other"];
const nameOf = (key: string) => serviceInstanceKeyOf({ service: "Orders", key, scope: undefined });

const leader = {
  async inspect({ request }) {
    const { after, limit } = request as ObjectPageQuery;
    const rest = KEYS.filter((key) => nameOf(key) > (after ?? ""));
    const next = rest.length > limit ? nameOf(rest[limit - 1] ?? "") : null;
    return encodeJson({ objects: rest.slice(0, limit).map((key) => ({ key, scope: null })), next });
  },
} as InspectorClient;

async function readPage(limit: number, after: string | undefined): Promise<ObjectList> {
  const { signal } = new AbortController();
  const inspection: Partial<InspectorClient> = {
    allPartitionIds: [0],
    inspect: (asked) => listPermittedObjects(leader, asked, { keys: ["*-own"] }),
  };
  const services = {
    inspection,
    registry: { view: () => ({ serviceType: () => "virtual-object" }) },
    clock: { monotonicMs: () => 0, nowMs: () => 0 },
    queryTimeoutMs: 1,
    live: {
      answer: async ({ answer }: LongPollQuery) => ({
        bytes: encodeJson(await answer(false, signal)),
      }),
    },
  };
  const request = { params: { service: "Orders" }, query: { prefix: "", limit, after }, signal };
  const reply = await objectRoutes[0]?.handle(request as never, services as never);
  return decodeJson<ObjectList>(reply?.bytes as Uint8Array);
}

test.each([1, 2, 3, 5])("pages of %d objects name none outside of the limits", async (limit) => {
  const keys: string[] = [];
  let after: string | undefined;
  do {
    const { objects, next_page } = await readPage(limit, after);
    keys.push(...objects.map(({ key }) => key));
    after = next_page ?? undefined;
    expect(Buffer.from(after?.slice(2) ?? "", "base64url").toString()).not.toContain("other");
  } while (after !== undefined);

  expect(keys).toEqual(["c-own", "g-own"]);
});

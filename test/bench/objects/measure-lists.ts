/** The CPU time of a page of 50, by `ObjectLister` on the store of a node that does not run. */
import process from "node:process";
import { encodeJson } from "#base/json-bytes";
import { parseIndexFields } from "#core/model/services/object-settings";
import type { KeyValueEngine } from "#engine";
import { uniformPartitionOfKey } from "#partitioning";
import {
  createObjectListInspector,
  type ObjectListInspectorOptions,
} from "#runtime/objects/list-inspector";
import { ObjectLister } from "#runtime/objects/object-lists";
import type { InspectedPartition, InspectorClient } from "#runtime/partition/index";
import { COUNT_KEY, SERVICES } from "../deployment/services.ts";
import { openStores, PARTITION_IDS } from "./stored-objects.ts";

const PAGES = 200;
const QUERIES = {
  "by key": {},
  "a range, sorted": { where: { [COUNT_KEY]: { gte: 50 } }, sort: `-${COUNT_KEY}` },
  "a range, by key": { where: { [COUNT_KEY]: { gte: 90 } } },
};

/** Each page is of another tenant, as far as there are enough of them. */
export async function measureLists(engine: KeyValueEngine, tenantCount: number): Promise<void> {
  const lists = await openLists(engine);
  for (const [name, query] of Object.entries(QUERIES)) {
    const before = process.cpuUsage();
    for (let page = 0; page < PAGES; page++) {
      const scope = `t${(page * 37) % tenantCount}`;
      const { objects } = await lists.list(SERVICES.counter, { scope }, query);
      if (objects.length !== 50) throw new Error(`A page has ${objects.length} objects`);
    }
    const { user, system } = process.cpuUsage(before);
    console.log(`page of 50, ${name}: ${((user + system) / 1_000 / PAGES).toFixed(2)} ms of CPU`);
  }
}

async function openLists(engine: KeyValueEngine): Promise<ObjectLister> {
  const stores = await openStores(engine);
  const host = { processor: (id: number) => ({ store: stores[id] }), flush: async () => undefined };
  const options = { host, engine, clock: { monotonicMs: () => 0 }, encryption: () => undefined };
  const inspector = createObjectListInspector(options as unknown as ObjectListInspectorOptions);
  const partitions: Partial<InspectorClient> = {
    allPartitionIds: PARTITION_IDS,
    partitionOfKey: (key) => uniformPartitionOfKey(key, PARTITION_IDS.length),
    inspect: async ({ partitionId, request }) =>
      encodeJson(await inspector({ partitionId } as InspectedPartition, request)),
  };
  const fields = parseIndexFields(COUNT_KEY);
  return new ObjectLister({
    partitions: partitions as InspectorClient,
    fieldsOf: () => (fields.ok ? fields.value : []),
    requireKey: () => undefined,
  });
}

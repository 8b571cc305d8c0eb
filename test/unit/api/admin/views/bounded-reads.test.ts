// What pages add to their answers takes bounded bytes and time, however much there is.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { AdminServices } from "#api/admin/admin-services";
import { addPayloadSummaries } from "#api/admin/views/add-payload-summaries";
import { createInspectors, queryPartition } from "#api/admin/views/inspectors";
import { sampleHandlerTimings } from "#api/admin/views/usual-steps";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { InvocationList } from "#core/api-types/lists";
import type { InvocationView } from "#core/api-types/views";
import type { InvocationId, InvocationTarget } from "#core/model/index";
import { DecryptedContentCaches } from "#core/model/index";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { request, target } from "#fixtures/partition-commands";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { QueueTable } from "#runtime/partition-store/tables/queue-table";
import { SchemaSnapshot } from "#runtime/schema/index";

const MIB = 1024 * 1024;
const SCHEMA = new SchemaSnapshot({ deployments: [], removed: [] }, 1, STANDARD_SCHEMA_DEFAULTS);
const HANDLER = { service: "S", handler: "echo" };
const clock = { nowMs: () => 5_000, monotonicMs: () => 0 };
let cluster: FakeCluster;

// Node 1 leads the even partitions. Node 2 knows no questions, like one of an earlier release.
beforeEach(async () => {
  cluster = await FakeCluster.start({ replicas: [1, 2] });
  for (const [name, inspector] of createInspectors(clock, () => SCHEMA)) {
    cluster.node(1).host.addInspector(name, inspector);
  }
});

afterEach(async () => {
  vi.restoreAllMocks();
  await cluster.close();
});

function send(id: InvocationId, to: Partial<InvocationTarget>, bytes = 2) {
  const content = request(id, { target: target(to), payload: Buffer.alloc(bytes, "a") });
  const asked = { kind: "append-invocation", request: content, fresh: true } as const;
  const mode = to.key === undefined ? "call" : "send";
  return cluster.node(1).host.request(id, { ...asked, mode });
}

/** Runs that have ended, as the index would list them, and the services that find them. */
async function listOf(partitionIds: readonly number[], count: number, bytes?: number) {
  const ids = Array.from({ length: count }, (_, at) =>
    idIn(partitionIds[at % partitionIds.length] ?? 0, `run ${at}`),
  );
  await Promise.all(ids.map((id) => send(id, HANDLER, bytes)));
  const invocations = ids.map((id) => ({ id, step_count: 2 }));
  const list = { as_of: "2026-01-01T00:00:00Z", invocations } as unknown as InvocationList;
  const services = {
    clock,
    caches: new DecryptedContentCaches(),
    inspection: cluster.node(1).host,
    registry: { view: () => SCHEMA },
    introspection: { ask: async () => encodeJson(list) },
  } as unknown as AdminServices;
  return { ids, list, services };
}

test("lists and samples do without a leader that does not know the question", async () => {
  const { ids, list, services } = await listOf([0, 1], 4);
  const known = [ids[0], ids[2]];

  const { invocations } = await addPayloadSummaries(list, [], services);
  expect(invocations.filter(({ input }) => input === "aa").map(({ id }) => id)).toEqual(known);
  expect((await sampleHandlerTimings(HANDLER, services)).map(({ id }) => id)).toEqual(known);
  await expect(
    queryPartition(services.inspection, "console.timers", {
      partitionId: 1,
      fromMs: 0,
      minutes: 1,
    }),
  ).rejects.toThrow("an earlier version");
  expect(cluster.waiting).not.toContain(1);
});

test("whole payloads are soon refused there, since lists of commands wait for them", async () => {
  const inspect = vi.spyOn(cluster.node(1).host, "inspect").mockResolvedValue(undefined);

  await queryPartition(cluster.node(1).host, "console.payloads", {
    partitionId: 1,
    ids: [],
    bytesMax: 1,
  });

  expect(inspect.mock.calls).toMatchObject([[{ leaderTimeoutMs: 2_000 }]]);
});

test("of large payloads, a sample has few, and a list reads those at its top first", async () => {
  const { list, services } = await listOf([0, 2], 60, MIB);

  expect(await sampleHandlerTimings(HANDLER, services)).toHaveLength(16);
  const { invocations } = await addPayloadSummaries(list, [], services);
  const read = invocations.filter(({ input }) => input !== undefined);
  expect(read.length).toBeLessThanOrEqual(32);
  expect(read.slice(0, 8)).toEqual(invocations.slice(0, 8));
});

test("a long queue is counted exactly, and only its front is taken into memory", async () => {
  const object = { serviceType: "virtual-object", handlerType: "exclusive", key: "k" } as const;
  const ids = Array.from({ length: 2_501 }, (_, at) => idIn(0, `queued ${at}`));
  await Promise.all(ids.map((id) => send(id, { ...object, handler: "hold" })));
  const items = vi.spyOn(QueueTable.prototype, "items");
  const view = async (id = idIn(0, "none")) => {
    const answer = await queryPartition(cluster.node(1).host, "console.invocation", {
      partitionId: 0,
      id,
    });
    return decodeJson<InvocationView>(answer ?? new Uint8Array());
  };

  expect(await view(ids[0])).toMatchObject({ behind: 2_500 });
  expect(await view(ids[2_000])).toMatchObject({ behind: 0, waiting_for: [{ position: 2_000 }] });
  expect(items.mock.results.map(({ value }) => value.size)).toEqual([1_001]);
});

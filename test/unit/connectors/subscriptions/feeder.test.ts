// Records on their way into the real tables of a partition that refuses some and loses answers.
import { expect, test } from "vitest";
import { backgroundScheduler } from "#async/timers";
import type { Clock } from "#base/clock";
import { encodeJson } from "#base/json-bytes";
import { deploymentForDestination } from "#connectors/events/built-in-deployment";
import { DEFAULT_DELIVERY_SETTINGS } from "#connectors/events/events-document";
import {
  SourceRecordIngester,
  type SourceRecordIngesterOptions,
} from "#connectors/subscriptions/feeder";
import type { PartitionAccess } from "#connectors/subscriptions/producer-link";
import type { StoredSubscription } from "#connectors/subscriptions/subscription-registry";
import { ServerError } from "#core/errors/index";
import { SOURCE_ORDER_LIMITS } from "#core/model/index";
import type { CallWithOffset, CommandOf } from "#core/state-machine/index";
import { repliesOf, TestPartition } from "#fixtures/partition";
import { bytes, requestId } from "#fixtures/partition-commands";
import { cart, register } from "#fixtures/release-registry";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import type {
  InspectedPartition,
  InspectionRequest,
  PartitionReply,
} from "#runtime/partition/index";
import { EMPTY_SCHEMA_DOCUMENT } from "#runtime/schema/schema-document";
import { SchemaSnapshot } from "#runtime/schema/schema-snapshot";
import { ID_STATUS_INSPECTORS } from "#runtime/submit/id-status";
import { NO_LEADERS } from "../../api/ingress/support.ts";
import { GroupCluster } from "../../core/state-machine/group-cluster.ts";

const RECORDS = 600;
const receiver = { type: "kafka", cluster: "main", topic: "out" } as const;
const sink = deploymentForDestination({ ...DEFAULT_DELIVERY_SETTINGS, name: "out", receiver });
const schema = new SchemaSnapshot(EMPTY_SCHEMA_DOCUMENT, 1, STANDARD_SCHEMA_DEFAULTS, {
  builtIn: [sink],
});
const subscription = {
  ...{ id: "sub_1", sink: "service://stet.events.out/send", sinkType: "virtual-object" },
  ...{ epoch: 1, soughtStreams: {} },
} as StoredSubscription;

const offsets = Array.from({ length: RECORDS }, (_, offset) => offset);
const records = offsets.map((offset) => ({
  offset,
  key: "k",
  payload: new Uint8Array(),
  headers: [],
}));

function feederOf(
  request: PartitionAccess["request"],
  more: Partial<SourceRecordIngesterOptions>,
  view = schema,
  clock?: Clock,
) {
  let count = 0;
  const sink = view === schema ? subscription.sink : "service://Cart/add";
  return new SourceRecordIngester(
    { ...subscription, sink },
    {
      wayIn: "kafka",
      leaders: NO_LEADERS,
      reader: {
        clock: clock ?? { nowMs: () => ++count, monotonicMs: () => count },
        random: { nextBelow: () => 0, nextBytes: (length) => new Uint8Array(length) },
        features: { scopes: false, scopedVirtualObjects: false },
        recordBytesMax: 1024,
        schema: () => view,
      },
      partitions: {
        ids: () => [0],
        format: () => 5,
        ledIds: () => [0],
        partitionOf: () => 0,
        request,
      },
      scheduler: { after: (_delayMs, call) => backgroundScheduler.after(0, call) },
      signal: new AbortController().signal,
      refreshSchema: async () => undefined,
      onTaken: () => undefined,
      onProblem: () => undefined,
      ...more,
    },
  );
}

test("each record becomes one call, in order, despite overload and lost answers", async () => {
  const partition = await TestPartition.open();
  const fates = ["taken", ...Array(6).fill("overloaded"), "unanswered", "taken", "unanswered"];
  const taken: number[] = [];
  const troubles: (string | undefined)[] = [];
  const request = async (_id: number, batch: object): Promise<PartitionReply> => {
    const fate = fates.shift();
    if (fate === "overloaded") throw new ServerError("PARTITION_OVERLOADED", "too much");
    const command = { ...batch, requestId: requestId(1) } as CommandOf<"ingest">;
    const [reply] = repliesOf(await partition.apply(command));
    for (const { offset, request } of command.calls) {
      if ((await partition.status(request.id)) !== "free") taken.push(offset);
    }
    if (fate === "unanswered") throw new ServerError("PARTITION_UNAVAILABLE", "no leader");
    return reply as PartitionReply;
  };
  const feeder = feederOf(request, { onProblem: (_stream, problem) => troubles.push(problem) });

  expect(await feeder.deliver("0", records)).toBeUndefined();

  expect(taken).toEqual(offsets);
  expect(troubles).toEqual(["too much", "no leader", "no leader", undefined]);
});

test("a record that has become a call is no poison when its singleton is busy with it", async () => {
  const services = [cart({ metadata: { "stet.singleton": "refuse" } })];
  const { document } = register(EMPTY_SCHEMA_DOCUMENT, "cart", { services });
  const view = new SchemaSnapshot(document, 1, STANDARD_SCHEMA_DEFAULTS);
  const partition = await TestPartition.open();
  const request = async (_id: number, batch: object) => {
    const command = { ...batch, requestId: requestId(1) } as CommandOf<"ingest">;
    return repliesOf(await partition.apply(command))[0] as PartitionReply;
  };
  const inspected = { readStored: partition.store.readStored.bind(partition.store) };
  const inspect = async ({ name, request }: InspectionRequest) =>
    encodeJson(await ID_STATUS_INSPECTORS[name]?.(inspected as InspectedPartition, request));
  const feeder = feederOf(request, { leaders: { ...NO_LEADERS, inspect } }, view);
  const [first, second] = [records.slice(0, 1), records.slice(0, 2)];

  const answers = [await feeder.deliver("0", second), await feeder.deliver("0", first)];

  expect(answers).toMatchObject([{ offset: 1, code: "INVOCATION_CONFLICT" }, undefined]);
});

test("a record that the next reader sends late does not run after a newer one", async () => {
  const services = [cart({ metadata: { "stet.debounce": "quiet=1s", "stet.group": "all" } })];
  const { document } = register(EMPTY_SCHEMA_DOCUMENT, "cart", { services });
  const view = new SchemaSnapshot(document, 1, STANDARD_SCHEMA_DEFAULTS);
  const cluster = await GroupCluster.start(1);
  const clock = { nowMs: () => cluster.nowMs, monotonicMs: () => cluster.nowMs };
  const edits = records.slice(0, 2).map((each) => ({ ...each, payload: bytes(`${each.offset}`) }));
  const read = async () => {
    const sent: CallWithOffset[] = [];
    const request = async (_id: number, batch: object): Promise<PartitionReply> => {
      sent.push(...(batch as CommandOf<"ingest">).calls);
      return { kind: "ingested", takenCount: 0, highestOffset: undefined };
    };
    await feederOf(request, {}, view, clock).deliver("0", edits);
    return sent.map(({ request }) => request);
  };
  // The first reader stops when only its second record is durable.
  for (const request of (await read()).slice(1)) await cluster.submit(request);
  await cluster.settle();
  await cluster.advance(SOURCE_ORDER_LIMITS.waitMs);
  await cluster.advance(1_000);

  for (const request of await read()) await cluster.submit(request);
  await cluster.settle();
  await cluster.advance(1_000);
  expect(await cluster.inputs()).toEqual(["1"]);
  await cluster.finishAll();

  expect(await cluster.inputs()).toEqual([]);
});

test("streams with a backlog take turns, and one with few records passes them", async () => {
  const asked = new Set<string>();
  const answer = Promise.withResolvers<PartitionReply>();
  const request = (_id: number, batch: object): Promise<PartitionReply> => {
    asked.add((batch as CommandOf<"ingest">).stream);
    return answer.promise;
  };
  const feeder = feederOf(request, {});

  const delivered = ["0", "1", "2"].map((stream) => feeder.deliver(stream, records));
  delivered.push(feeder.deliver("few", records.slice(0, 3)));
  await new Promise((resolve) => setImmediate(resolve));

  expect([...asked].sort()).toEqual(["0", "few"]);
  answer.resolve({ kind: "ingested", takenCount: 0, highestOffset: undefined });
  await Promise.all(delivered);
  expect(asked.size).toBe(4);
});

test("a stop lets a delivery end, so that the source knows what has become calls", async () => {
  const stopping = new AbortController();
  const request = async (): Promise<PartitionReply> => {
    stopping.abort();
    return { kind: "ingested", takenCount: 0, highestOffset: undefined };
  };
  const feeder = feederOf(request, { signal: stopping.signal });

  expect(await feeder.deliver("0", records)).toBeUndefined();

  await expect(feeder.deliver("0", records)).rejects.toThrow("aborted");
});

test("a partition that does not answer does not hold up a stop", async () => {
  const stopping = new AbortController();
  const feeder = feederOf(() => new Promise(() => undefined), { signal: stopping.signal });
  const delivered = feeder.deliver("0", records);

  stopping.abort();

  await expect(delivered).rejects.toThrow("aborted");
});

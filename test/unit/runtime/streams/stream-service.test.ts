// Method: the service of a node sends its batches to a real partition.
import { beforeEach, expect, test, vi } from "vitest";
import { ServerError } from "#core/errors/index";
import type { StreamBatch, StreamWrite } from "#core/model/index";
import { TestPartition } from "#fixtures/partition";
import { appendOf, BOUNDS, batchOf, CHAT, createOf, openOf } from "#fixtures/stream-commands";
import { StreamPartition } from "#fixtures/stream-partition";
import { requireFormatForRequest } from "#runtime/partition/rpc/request-kinds";
import { StreamService, type StreamServiceOptions } from "#runtime/streams/stream-service";
import { SimRandom } from "../../../simulation/sim-random.ts";

let streams: StreamPartition;
/** The number of writes in each batch. */
let sizes: number[];
let failures: ServerError[];
beforeEach(async () => {
  streams = new StreamPartition(await TestPartition.open());
  await streams.write(createOf());
  [sizes, failures] = [[], []];
});

function serviceOf(change: Partial<StreamServiceOptions> = {}): StreamService {
  const request = async (_id: unknown, { writes, number, sender }: StreamBatch) => {
    sizes.push(writes.length);
    if (failures.length > 0) throw failures.shift();
    const outcomes = await streams.batch(
      writes.map(({ write }) => write),
      number,
      sender,
    );
    return { kind: "streams-written", outcomes };
  };
  return new StreamService({
    host: { request, partitionOf: () => 0 } as unknown as StreamServiceOptions["host"],
    bounds: BOUNDS,
    clock: { nowMs: () => 0, monotonicMs: () => 0 },
    scheduler: { after: () => ({ cancel: () => undefined }) },
    random: new SimRandom(1),
    defer: queueMicrotask,
    format: () => 5,
    encryption: () => undefined,
    ...change,
  });
}

/** The kind of each outcome, or the code of its refusal or error. */
function writeAll(service: StreamService, writes: readonly StreamWrite[]): Promise<string[]> {
  const codeOf = ({ kind, code }: { kind?: string; code?: string }) => `${code ?? kind}`;
  return Promise.all(writes.map((write) => service.write(CHAT, write).then(codeOf, codeOf)));
}

const numbers = (count: number) => Array.from({ length: count }, (_, i) => i);

test("a name that earlier builds cannot address is written only in format 6", async () => {
  const write = (format: number) =>
    serviceOf({ format: () => format }).write({ scope: "acme", name: "@beta/ada" }, appendOf([1]));

  await expect(write(5)).rejects.toMatchObject({ code: "UPGRADE_UNFINISHED" });
  await expect(write(6)).resolves.toMatchObject({ kind: "done" });
});

test("writes go in batches of bounded count and size, and keep their order", async () => {
  const values = [...numbers(513), ...["a", "b", "c"].map((letter) => letter.repeat(200_000))];

  await writeAll(
    serviceOf(),
    values.map((value) => appendOf([value])),
  );

  expect(sizes).toEqual([512, 2, 1, 1]);
  expect(await streams.values("all")).toEqual(values);
});

test.each([
  ["PARTITION_OVERLOADED", "done"],
  ["PARTITION_UNAVAILABLE", "PARTITION_UNAVAILABLE"],
] as const)(
  "after a batch has failed with %s, the writes behind it get %s",
  async (code, behind) => {
    const service = serviceOf();
    failures.push(new ServerError(code, "no"));

    const outcomes = await writeAll(
      service,
      numbers(513).map((i) => appendOf([i])),
    );

    expect(outcomes.slice(-2)).toEqual([code, behind]);
    expect(await writeAll(service, [appendOf([1])])).toEqual(["done"]);
  },
);

test("a node refuses more bytes than may wait, and takes them again afterwards", async () => {
  const service = serviceOf();
  const large = appendOf([], { messages: { data: new Uint8Array(16 * 2 ** 20), count: 1 } });

  const outcomes = await writeAll(service, Array(5).fill(large));

  expect(outcomes).toEqual([...Array(4).fill("done"), "TOO_MANY_REQUESTS"]);
  expect(await writeAll(service, [large])).toEqual(["done"]);
});

test.each([
  { waitsMs: [1_000], isOvertaken: false },
  { waitsMs: [18_000, 0], isOvertaken: false },
  { waitsMs: [18_000, 0], isOvertaken: true },
  { waitsMs: [1_500, 2_000], isOvertaken: false },
  { waitsMs: [1_500, 18_000, 0], isOvertaken: true },
  { waitsMs: [3_000, 3_000, 3_000], isOvertaken: false },
])("answers to a begin take $waitsMs ms; overtaken: $isOvertaken", async (row) => {
  await streams.call("a", openOf("w"));
  const attemptMs = streams.partition.nowMs - 10;
  let nowMs = 0;
  let later: string | undefined;
  const request = async (_id: unknown, { writes, number, sender }: StreamBatch) => {
    const outcomes = await streams.batch([writes[0]?.write as StreamWrite], number, sender);
    nowMs += row.waitsMs[sizes.push(writes.length) - 1] ?? 0;
    if (row.isOvertaken && sizes.length === row.waitsMs.length - 1)
      later = await streams.begin("w");
    return { kind: "streams-written", outcomes };
  };
  const service = serviceOf({
    host: { request, partitionOf: () => 0 } as unknown as StreamServiceOptions["host"],
    clock: { nowMs: () => 0, monotonicMs: () => nowMs },
    format: () => 8,
  });

  const outcome = await service.begin(CHAT, "w", attemptMs);

  const open = (await streams.head())?.writer?.draft?.id;
  expect(outcome).toMatchObject({ kind: "done" });
  expect(Object(outcome).draft).toBe(row.isOvertaken ? undefined : open);
  expect(later).toBe(row.isOvertaken ? open : undefined);
  expect([sizes.length, await streams.values("all")]).toEqual([row.waitsMs.length, []]);
});

test("a reader that waits for an append sets one watch, and leaves no timer", async () => {
  const { store } = streams.partition;
  const [watch, cancel] = [vi.spyOn(store.streams, "watch"), vi.fn()];
  const host = { partitionOf: () => 0, processor: () => ({ store }) };
  const service = serviceOf({
    host: host as unknown as StreamServiceOptions["host"],
    scheduler: { after: () => ({ cancel }) },
  });
  const { born } = (await streams.head()) ?? {};
  const read = { address: CHAT, from: "now", view: "all", bytesMax: 1, waitMs: 1, born } as const;

  const page = service.read(read);
  await streams.write(appendOf([1]));

  expect(await page).toMatchObject({ chunks: [{ count: 1 }] });
  expect([watch.mock.calls.length, cancel.mock.calls.length]).toEqual([1, 1]);
});

test("before the upgrade is finished, neither the node nor a leader takes anything", async () => {
  const service = serviceOf({ format: () => 4 });
  const read = { address: CHAT, from: "start", view: "all", bytesMax: 1, waitMs: 0 } as const;
  const batch = { kind: "write-streams", ...batchOf([], 1) } as const;

  await expect(service.write(CHAT, createOf())).rejects.toThrow("stet cluster finish-upgrade");
  await expect(service.read(read)).rejects.toThrow("stet cluster finish-upgrade");
  expect(() => requireFormatForRequest(batch, 4)).toThrow("stet cluster finish-upgrade");
  expect(sizes).toEqual([]);
});

// What becomes of a running attempt and its reports when its replica stops leading.
import { expect, onTestFinished, test, vi } from "vitest";
import { assertPresent } from "#base/assert";
import { decodeRecord } from "#core/records/command-codec";
import { FakeCluster, idIn, until } from "#fixtures/partition-cluster";
import { objectTarget, request, target } from "#fixtures/partition-commands";
import { FlushSchedule } from "#runtime/partition/flush-schedule";
import type { PartitionProcessor } from "#runtime/partition/processor";

const id = idIn(0, "held");
const PAUSE = { kind: "pause-invocation", invocationId: id } as const;

async function start(format = 7, replicas = [1, 2]) {
  const cluster = await FakeCluster.start({ partitionCount: 1, replicas });
  onTestFinished(() => cluster.close());
  cluster.format = format;
  const { host, invoker } = cluster.node(1);
  const content = request(id, { target: target({ handler: "hold" }) });
  await host.request(id, {
    kind: "append-invocation",
    request: content,
    mode: "send",
    fresh: true,
  });
  await invoker.whenRunning(id);
  const group = cluster.group(0);
  const commands = () => group.entries.map(({ data }) => decodeRecord(data).command);
  return {
    cluster,
    group,
    host,
    invoker,
    commands,
    processor: assertPresent(host.processor(0), "node 1 has a replica"),
  };
}

test.each([
  [7, [1, 2], false, true],
  [6, [1, 2], false, false],
  [7, [1], false, false],
  [7, [1, 2], true, false],
])(
  "in format %i on %j, diverged: %s, attempts outlive their leader: %s",
  async (format, replicas, hasDiverged, areCarried) => {
    const { group, invoker, processor } = await start(format, replicas);
    const [abortAll, setElsewhere] = [
      vi.spyOn(invoker, "abortAll"),
      vi.spyOn(invoker.carried, "setElsewhere"),
    ];

    if (hasDiverged) processor.quarantine();
    else await group.elect(undefined);

    expect(abortAll.mock.calls.map((args) => args.at(-1))).toEqual([areCarried]);
    expect(setElsewhere.mock.lastCall).toEqual([0, "none"]);
  },
);

test.each(["isHeld", "isOverloaded"] as const)(
  "a result that a log has not taken (%s) reaches the next leader",
  async (flag) => {
    const { group, invoker, processor, commands } = await start();
    expect(processor.hasUnappliedReports).toBe(false);
    group[flag] = true;
    invoker.finish(id);
    expect(processor.hasUnappliedReports).toBe(true);

    await group.elect(undefined);
    expect(processor.hasUnappliedReports).toBe(true);
    group[flag] = false;
    await group.elect(2);
    await until(() => !processor.hasUnappliedReports);

    expect(commands().filter(({ kind }) => kind === "attempt-event")).toMatchObject([
      { events: { length: 3 } },
    ]);
  },
);

test("a report waits while the log is full, and a pause waits for it", async () => {
  const { group, host, invoker, processor, commands } = await start();
  const hasLost = () => processor.leader?.queues.some(([, queue]) => queue.hasLostWakeUp);
  group.isOverloaded = true;
  invoker.finish(id);
  expect(hasLost()).toBe(false);
  group.isOverloaded = false;
  expect(hasLost()).toBe(true);

  await host.request(id, PAUSE);
  processor.onCapacity();

  expect([commands().at(-1), hasLost()]).toMatchObject([{ afterStep: true }, false]);
});

test.each([
  [7, {}, true],
  [6, {}, false],
  [7, { target: objectTarget("") }, false],
  [7, { limitKey: "a" }, false],
])("in format %i, a large call with %j is overtaken: %s", async (format, fields, isOvertaken) => {
  const { cluster, host, commands } = await start(format);
  const { promise, resolve } = Promise.withResolvers<void>();
  cluster.compressing = promise;
  const change = { target: target({ handler: "hold" }), payload: new Uint8Array(2e6) };
  const large = request(idIn(0, "large"), { ...change, ...fields });
  const send = { kind: "append-invocation", request: large, mode: "send", fresh: true } as const;

  const sending = host.request(large.id, send);
  await host.request(id, PAUSE);
  resolve();
  await sending;

  const logged = commands().map(({ kind }) => kind);
  expect(logged.lastIndexOf("invoke") > logged.indexOf(PAUSE.kind)).toBe(isOvertaken);
});

test("a pause waits for a step that an earlier leader runs", async () => {
  const { cluster, group, invoker, commands } = await start();
  invoker.busy.add(id);
  await group.elect(2);

  await cluster.node(2).host.request(id, PAUSE);

  expect(commands().at(-1)).toMatchObject({ afterStep: true });
});

test("a new leader reads an inherited call only behind its fence", async () => {
  const { cluster, group, commands } = await start();
  await group.elect(2);

  const input = await cluster.node(2).host.processor(0)?.leader?.readInput(id);

  expect([input, commands().at(-1)]).toMatchObject([
    { inherited: undefined },
    { kind: "attempt-event", events: [] },
  ]);
});

test.each<[string, (processor: PartitionProcessor) => unknown]>([
  ["diverges", (processor) => processor.quarantine()],
  ["closes", (processor) => processor.close()],
])("a replica that %s gives up the attempts that it carries", async (_, act) => {
  const { group, invoker, processor } = await start();
  await group.elect(undefined);
  Object.assign(invoker.carried, { of: () => [id] });
  const cutOff = vi.spyOn(invoker, "cutOff");

  await act(processor);

  expect(cutOff.mock.calls).toEqual([[id]]);
});

test("a delivery that waits for a hung disk is lost once, when leadership ends", async () => {
  const { group, processor } = await start();
  const disk = Promise.withResolvers<void>();
  const preload = vi.spyOn(processor.store.invocations, "preload").mockReturnValue(disk.promise);
  const outcome = { onApplied: vi.fn(), onLost: vi.fn() };
  const message = { kind: "kill", targetId: idIn(0, "unread") } as const;
  processor.deliver({ kind: "deliver", producer: 1, items: [{ sequence: 1, message }] }, outcome);
  await until(() => preload.mock.calls.flat(2).includes(message.targetId));

  await group.elect(undefined);
  disk.resolve();
  await group.settled();

  expect([outcome.onLost.mock.calls.length, outcome.onApplied.mock.calls.length]).toEqual([1, 0]);
});

test("a delivery that was applied before the disk hung is not lost with the leadership", async () => {
  const { group, processor } = await start();
  const disk = Promise.withResolvers<void>();
  const noteApplied = vi
    .spyOn(FlushSchedule.prototype, "noteApplied")
    .mockReturnValue(disk.promise);
  onTestFinished(() => noteApplied.mockRestore());
  const outcome = { onApplied: vi.fn(), onLost: vi.fn() };
  const message = { kind: "kill", targetId: id } as const;
  processor.deliver({ kind: "deliver", producer: 1, items: [{ sequence: 1, message }] }, outcome);
  await until(() => outcome.onApplied.mock.calls.length > 0);

  await group.elect(undefined);
  disk.resolve();

  expect(outcome.onLost).not.toHaveBeenCalled();
});

test("a compressed record counts towards the next flush with its full size", async () => {
  const { host } = await start();
  const noteApplied = vi.spyOn(FlushSchedule.prototype, "noteApplied");
  onTestFinished(() => noteApplied.mockRestore());
  const large = request(idIn(0, "large"), { payload: Buffer.alloc(100_000, "text") });

  await host.request(large.id, {
    kind: "append-invocation",
    request: large,
    mode: "send",
    fresh: true,
  });

  expect(Math.max(...noteApplied.mock.calls.map(([, , bytes]) => bytes))).toBeGreaterThan(100_000);
});

test.each(["fails", "skips it by an image"])(
  "a comparison stops waiting for a record if the replica %s",
  async (how) => {
    const { group, processor } = await start();
    await group.elect(undefined);
    const [image, onDigest] = [await processor.snapshot(), vi.fn()];
    void processor.digests.find(image.index).then(onDigest);

    if (how === "fails") processor.onFailure();
    else await processor.restore(image.chunks(), image.index);

    await new Promise(setImmediate);
    expect(onDigest.mock.calls).toEqual([[undefined]]);
  },
);

import { EventEmitter } from "node:events";
import { type Client, Metadata } from "@grpc/grpc-js";
import { expect, test, vi } from "vitest";
import { DialInStreamPool } from "#libraries/endpoint/offered-streams";

/** A stream as the library has it, whose node is the test. */
class FakeStream extends EventEmitter {
  readonly written: unknown[] = [];

  write(part: unknown): boolean {
    this.written.push(part);
    return true;
  }

  end(part: unknown): void {
    this.written.push(part);
  }

  cancel(): void {
    this.emit("status", {});
  }
}

function startOffering() {
  const opened: FakeStream[] = [];
  const client = {
    makeBidiStreamRequest() {
      const stream = new FakeStream();
      opened.push(stream);
      return stream;
    },
  };
  const taker = { name: "", state: "running", take: vi.fn(), leave() {}, end() {} } as const;
  const streams = new DialInStreamPool(
    client as unknown as Client,
    new Metadata(),
    () => taker,
    () => {},
  );
  streams.start();
  /** The node accepts what was opened. */
  const accept = (nodeId = 1): readonly FakeStream[] => {
    const fresh = opened.splice(0);
    const answer = new Metadata();
    answer.set("stet-node", `${nodeId}`);
    for (const stream of fresh) stream.emit("metadata", answer);
    return fresh;
  };
  return { streams, opened, accept, taker };
}

test("more streams wait for requests once a burst has taken all", () => {
  const { streams, opened, accept } = startOffering();
  const first = accept();
  const openedIdle = opened.length;

  for (const stream of first) stream.emit("data", { head: {} });

  expect(openedIdle).toBe(0);
  expect(opened.length).toBeGreaterThan(first.length);
  streams.stop();
});

test("a request now and then takes the place of one stream only", () => {
  const { streams, opened, accept } = startOffering();
  const [stream] = accept();

  stream?.emit("data", { head: {} });

  expect(opened.length).toBe(1);
  streams.stop();
});

test("every stream shows that it is alive, and what the node sends back is no request", () => {
  vi.useFakeTimers();
  const { streams, opened, accept } = startOffering();
  const [busy, idle] = accept();
  busy?.emit("data", { head: {} });
  opened.length = 0;

  vi.advanceTimersByTime(45_000);
  idle?.emit("data", {});

  expect([busy?.written.length, idle?.written.length]).toEqual([2, 2]);
  expect(opened.length).toBe(0);
  streams.stop();
  vi.useRealTimers();
});

test("a request that crosses the stop is declined, and its stream is not cancelled at once", async () => {
  vi.useFakeTimers();
  const { streams, accept, taker } = startOffering();
  const [crossed] = accept();
  const onDrained = vi.fn();

  void streams.drain().then(onDrained);
  crossed?.emit("data", { head: {} });
  await vi.advanceTimersByTimeAsync(2_900);

  expect(crossed?.written).toEqual([{ isEnd: true }]);
  expect([taker.take.mock.calls, onDrained.mock.calls]).toEqual([[], []]);
  // This node is of an earlier version, and ends no withdrawn stream.
  await vi.advanceTimersByTimeAsync(100);
  expect(onDrained).toHaveBeenCalled();
  vi.useRealTimers();
});

test("a node whose last stream had a request counts as reached no longer than that", () => {
  vi.useFakeTimers();
  const { streams, opened, accept } = startOffering();
  const [busy, ...idle] = accept();
  busy?.emit("data", { head: {} });

  // The node stops, and a load balancer leads the next connection to another one.
  for (const stream of [...accept(), ...idle, busy]) stream?.emit("status", { code: 0 });
  vi.advanceTimersByTime(1_000);
  accept(2);

  expect([...streams.nodeIds]).toEqual([2]);
  vi.advanceTimersByTime(20_000);
  accept(2);
  accept(2);
  expect(opened).toEqual([]);
  streams.stop();
  vi.useRealTimers();
});

test("a connection to 48 nodes names one whose streams all have a request", () => {
  const { streams, opened } = startOffering();
  const atFirstNode: FakeStream[] = [];
  for (let turn = 0; opened.length > 0; turn++) {
    const stream = opened.shift() as FakeStream;
    const answer = new Metadata();
    answer.set("stet-node", `${turn % 48}`);
    stream.emit("metadata", answer);
    if (turn % 48 === 0) atFirstNode.push(stream);
  }
  expect(streams.starvedNodeIds).toEqual([]);

  for (const stream of atFirstNode) stream.emit("data", { head: {} });

  expect(streams.starvedNodeIds).toEqual([0]);
  expect([streams.hasIdleStreamAt(0), streams.hasIdleStreamAt(1)]).toEqual([false, true]);
  streams.stop();
});

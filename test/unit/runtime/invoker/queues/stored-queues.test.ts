// Method: an invoker with a hand-driven clock and transport; the test plays the leader's passes.
// `simulation/outage.test.ts` has real leaders.
import { expect, test, vi } from "vitest";
import type { InvocationId } from "#core/model/index";
import type { InvocationHandover } from "#runtime/invoker/index";
import { StoredQueues } from "#runtime/invoker/queues/stored-queues";
import { stub } from "../../../stub.ts";
import { DEPLOYMENT, FakeNode, OBJECT, SERVICE } from "../fake-node.ts";
import { answer, Outage } from "../outage.ts";
import { activeWith, fakeTime, GRANT, ID } from "../parts.ts";

/** One invocation runs, four wait in memory, and two in the store. */
function overfill() {
  const node = new FakeNode({ limits: { concurrentAttemptsMax: 1, waitingMax: 4 } });
  const ids = Array.from({ length: 7 }, () => node.invoke());
  const finishOne = () => node.streams.slice(-1).forEach(answer);
  const pass = (found: readonly InvocationId[]): boolean => {
    node.invoker.stored.beginPass(node);
    for (const invocationId of found)
      node.invoker.invoke(node, { invocationId, token: 1, target: SERVICE, isFromPass: true });
    return node.invoker.stored.endPass(node);
  };
  return { node, invoker: node.invoker, ids, stored: ids.slice(5), finishOne, pass };
}

test("invocations beyond the bound are only counted, and hold up no other service", async () => {
  const { node, invoker, ids } = overfill();

  expect(ids.filter((id) => invoker.has(id))).toEqual(ids.slice(0, 5));
  expect((await invoker.work()).get(DEPLOYMENT)).toMatchObject({ running: 1, ready: 6 });
  expect(invoker.statistics()).toMatchObject({ invocations: 7, waiting: 4 });
  expect(invoker.has(node.invoke(OBJECT))).toBe(true);
});

test("room goes to stored invocations before new ones, and passes go on until none is left", () => {
  const { node, invoker, stored, finishOne, pass } = overfill();
  expect(invoker.stored.wantsMore(node)).toBe(false);

  finishOne();
  const all = [...stored, node.invoke()];

  expect(pass(all)).toBe(true);
  expect(all.map((id) => invoker.has(id))).toEqual([true, false, false]);
  finishOne();
  finishOne();
  expect(pass(all.slice(1))).toBe(false);
  expect(invoker.statistics().invocations).toBe(5);
});

test("an invocation that is stored during a pass causes another one", () => {
  const { node, invoker } = overfill();

  invoker.stored.beginPass(node);
  node.invoke();

  expect(invoker.stored.endPass(node)).toBe(true);
  // The pass has not found the two earlier ones, so they have ended.
  expect(invoker.statistics().invocations).toBe(6);
});

test("a partition that loses its leadership is no longer counted", () => {
  const { node, invoker } = overfill();

  invoker.abortAll(node);

  expect(invoker.statistics().invocations).toBe(0);
});

test("before the format stores retries, they fill the room of their own service only", () => {
  const { node, ids } = new Outage(50, 10, { limits: { waitingMax: 20 } });

  expect(ids.filter((id) => node.invoker.has(id))).toEqual(ids.slice(0, 20));
  expect(node.invoker.has(node.invoke(OBJECT))).toBe(true);
});

test("invocations that hold the slots of a limit get further room, which has a bound too", () => {
  const { node, invoker } = overfill();
  const ids = Array.from({ length: 6 }, () => node.invoke());

  for (const [index, invocationId] of ids.entries()) {
    const grant = { index, atMs: 0, askNumber: undefined, owesReport: false, backOffOn: [] };
    invoker.invoke(node, { invocationId, token: 2, target: SERVICE, grant });
  }

  expect(ids.filter((id) => invoker.has(id))).toEqual(ids.slice(0, 4));
  expect([3, 4].map((index) => invoker.stored.isOwnGrant(node, index))).toEqual([false, true]);
});

const EMPTY = { ready: 0, held: 0, asking: 0, waitingMax: 4 };
const WAITS = { waitsForLimits: true };
const ASKS = { mustAsk: true };

/** Returns the queues alone, beside so many invocations in memory. */
function beside(given: Partial<typeof EMPTY>) {
  const [time, load, { host }] = [fakeTime(), { ...EMPTY, ...given }, activeWith()];
  const stored = new StoredQueues({
    ...time,
    limits: load,
    countReady: () => load.ready,
    countHeld: () => load.held,
  });
  const asking = Array.from({ length: load.asking }, () =>
    activeWith({ host, limits: { isAsking: true } }),
  );
  for (const active of asking) stored.noteAsking(active);
  const offer = (fields: Partial<InvocationHandover> = {}) =>
    stored.keeps(host, stub({ target: SERVICE, ...fields }));
  const counts = () => stored.all().map(({ kind, count }) => `${count} ${kind}`);
  return { ...time, load, host, stored, asking, offer, counts };
}

test.each<[Partial<typeof EMPTY>, Partial<InvocationHandover>, string[]]>([
  [{ ready: 2, held: 1, asking: 8 }, {}, []],
  [{ ready: 2, held: 2 }, {}, ["1 slot"]],
  [{ ready: 4 }, { isFromPass: true }, ["1 slot"]],
  [{ ready: 4 }, { renewedFrom: "range" }, []],
  [{ ready: 7, asking: 7 }, ASKS, []],
  [{ ready: 8 }, ASKS, ["1 admitted"]],
  [{ asking: 8 }, ASKS, ["1 admitted"]],
  [{ asking: 1_111, waitingMax: 600 }, ASKS, []],
  [{ asking: 1_112, waitingMax: 600 }, ASKS, ["1 admitted"]],
  [{ ready: 8, asking: 3 }, WAITS, []],
  [{ asking: 4 }, WAITS, ["1 limits"]],
  [{}, { ...WAITS, isFromPass: true }, ["1 limits"]],
])("beside %j, a handover with %j leaves %j in the store", (load, handover, expected) => {
  const { offer, counts } = beside(load);

  expect([offer(handover), counts()]).toEqual([expected.length > 0, expected]);
});

test.each([
  [1, "1 slot"],
  [2, "2 slot"],
])("while one is stored, a new invocation beside %i of four makes it %s", (ready, count) => {
  const { offer, load, counts } = beside({ ready: 4 });
  offer();

  load.ready = ready;
  offer();

  expect(counts()).toEqual([count]);
});

test.each([
  [{}, 3, 8, true],
  [{}, 4, 0, false],
  [ASKS, 7, 7, true],
  [ASKS, 7, 8, false],
  [WAITS, 0, 4, false],
])(
  "the scan for %j goes on beside %i ready and %i asking ones: %s",
  (handover, ready, asking, goesOn) => {
    const { offer, load, stored, host } = beside({ ready: 8, asking });
    offer(handover);

    load.ready = ready;

    expect(stored.wantsMore(host)).toBe(goesOn);
  },
);

test("asking retries leave memory beyond the bound, once their reports are applied", () => {
  const { stored, asking, counts } = beside({ asking: 6 });
  const others = [activeWith(), activeWith({ limits: { isAsking: true }, unappliedReports: 1 })];

  const evicted = [...others, ...asking.slice(0, 3)].map((active) => {
    const evicts = stored.evicts(active);
    stored.endAsking(active);
    return evicts;
  });

  expect([evicted, counts()]).toEqual([[false, false, true, true, false], ["2 limits"]]);
});

test("those that wait for their limits are recounted each minute", () => {
  const { stored, host, offer, pass } = beside({ asking: 4 });
  offer(WAITS);

  for (let minute = 0; minute < 2; minute++) {
    pass(59_999);
    expect(stored.wantsMore(host)).toBe(false);
    pass(1);
    expect(stored.wantsMore(host)).toBe(true);
    stored.endPass(host);
  }
});

test("a grant reads its invocation, and a queue that this empties is scanned", () => {
  const { stored, host, offer, counts } = beside({ asking: 4 });
  const read = vi.fn(() => offer({ isGranted: true, grant: GRANT }));
  for (const target of [SERVICE, OBJECT]) offer({ ...WAITS, target, isFromPass: true });
  stored.setReader(host, read);

  stored.wake(host, ID, GRANT);

  expect([read.mock.calls, counts()]).toEqual([[[ID]], ["0 limits", "1 limits"]]);
  expect([stored.isOwnGrant(host, GRANT.index), stored.wantsMore(host)]).toEqual([true, true]);
});

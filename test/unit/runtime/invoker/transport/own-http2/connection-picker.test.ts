import { expect, test, vi } from "vitest";
import { deploymentTargetOf } from "#runtime/invoker/transport/deployment-target";
import type { Http2Connection } from "#runtime/invoker/transport/own-http2/connection";
import { ConnectionPicker } from "#runtime/invoker/transport/own-http2/connection-picker";
import { TRANSPORT_DEFAULTS } from "#runtime/invoker/transport/transport-options";
import { ConnectionSpread, Link } from "#runtime/invoker/transport/workers/connection-spread";
import { pass, START_MS, useFakeNetwork } from "../fake-network.ts";

useFakeNetwork();

test("a batch ends when its worker turns out to be sick", () => {
  const spread = new ConnectionSpread(deploymentTargetOf("http://127.0.0.1:1"), TRANSPORT_DEFAULTS);
  const picker = new ConnectionPicker(spread, 1, () => {});
  const link = new Link(() => {});
  spread.onReady(link, "127.0.0.1");
  const connection = { link, freeSlots: 100, isBusy: () => false } as unknown as Http2Connection;
  picker.batches.begin(connection, 100, 0);
  expect(picker.batched(1)).toBe(connection);

  link.worker.noteOutcome("The pool is exhausted");

  expect(picker.batched(2)).toBeUndefined();
});

/** A connection is trusted for 20 ms of silence, and its ping is overdue after 10 ms. */
const IDLE = {
  freeSlots: 1,
  openCalls: 0,
  quietMs: 0,
  pingedMs: -1,
  isBusy: false,
  hasAnswered: true,
};
type State = Partial<typeof IDLE>;
const QUIET = { quietMs: 1_000 };
const OVERDUE = { quietMs: 1_000, pingedMs: 10 };
const BUSY = { isBusy: true };
const LOADED = { openCalls: 1 };

/** Two connections are allowed, or three while none has a free slot. */
function start(states: readonly State[]) {
  const options = { ...TRANSPORT_DEFAULTS, spreadConnectionsMax: 2 };
  const spread = new ConnectionSpread(deploymentTargetOf("http://127.0.0.1:1"), options);
  const pinged: number[] = [];
  const connections = states.map((state, index) => {
    const { freeSlots, openCalls, quietMs, pingedMs, isBusy, hasAnswered } = { ...IDLE, ...state };
    const link = new Link(() => {});
    spread.onReady(link, "127.0.0.1");
    link.worker.openCalls = openCalls;
    const path = {
      hasAnswered,
      heardAtMs: START_MS - quietMs,
      isProbing: pingedMs >= 0,
      probeTimeoutMs: 9.5 + 10 * index,
      isTrusted: () => quietMs < 20,
      isOverdue: (atMs: number) => pingedMs >= 0 && atMs - START_MS + pingedMs >= 10,
      probe: () => pinged.push(index),
    };
    return { link, freeSlots, path, isBusy: () => isBusy } as unknown as Http2Connection;
  });
  const onWake = vi.fn();
  return { picker: new ConnectionPicker(spread, 3, onWake), spread, connections, pinged, onWake };
}

test.each<
  [
    string,
    State[],
    { queuedCount?: number; mayConnect?: boolean; chosen?: number; pinged?: number[] },
  ]
>([
  ["avoids a full connection", [{ freeSlots: 0 }, LOADED], { chosen: 1 }],
  ["avoids a busy one", [BUSY, LOADED], { chosen: 1 }],
  ["waits for a new one beside a busy one", [BUSY], {}],
  ["has the round trip of that measured", [{ ...BUSY, hasAnswered: false }], { pinged: [0] }],
  ["leaves a busy and quiet one alone", [{ ...BUSY, ...QUIET, hasAnswered: false }], {}],
  ["takes a busy one during a pause", [BUSY], { mayConnect: false, chosen: 0 }],
  ["takes a busy one if no more may open", [BUSY, OVERDUE], { chosen: 0 }],
  ["waits for a new one beside overdue ones", [OVERDUE, OVERDUE], {}],
  ["avoids an overdue one during a pause", [OVERDUE], { mayConnect: false }],
  ["takes an overdue one if no more may open", [OVERDUE, OVERDUE, OVERDUE], { chosen: 0 }],
  ["takes an overdue one that sends data", [{ pingedMs: 10 }], { chosen: 0 }],
  ["trusts one of two for 39 ms", [{ quietMs: 39 }, LOADED], { chosen: 0 }],
  ["pings it after 40 ms", [{ quietMs: 40 }, LOADED], { pinged: [0] }],
  ["waits for its open ping", [{ quietMs: 39, pingedMs: 0 }, LOADED], { pinged: [0] }],
  ["trusts none if all are quiet", [{ quietMs: 20 }, { quietMs: 20 }], { pinged: [0] }],
  ["in a queue pings all quiet ones", [QUIET, QUIET, LOADED], { queuedCount: 2, pinged: [0, 1] }],
  ["pings all beside an overdue one", [OVERDUE, QUIET, QUIET], { pinged: [1, 2] }],
  [
    "in a burst waits for a late ping",
    [{ ...QUIET, pingedMs: 109 }, {}, {}, {}],
    { queuedCount: 4, pinged: [0] },
  ],
  [
    "in a burst gives that 100 ms",
    [{ ...QUIET, pingedMs: 110 }, {}, {}, {}],
    { queuedCount: 4, chosen: 1 },
  ],
  ["among three is no burst", [OVERDUE, {}, {}, {}], { queuedCount: 3, chosen: 1 }],
  ["is no burst on three connections", [OVERDUE, {}, {}], { queuedCount: 4, chosen: 1 }],
])("a stream %s", (_, states, { queuedCount = 1, mayConnect = true, ...expected }) => {
  const { picker, connections, pinged } = start(states);

  const chosen = picker.pick(connections, { calls: 1, queuedCount, mayConnect }, START_MS);

  expect({ chosen: chosen && connections.indexOf(chosen), pinged }).toEqual({
    pinged: [],
    ...expected,
  });
});

test.each([
  [1, false],
  [2, true],
])("with %i calls, a stream waits for the connections of a burst: %s", (calls, waits) => {
  const { picker, spread, connections } = start([{}]);
  spread.burstWaitMs = () => 1;

  const chosen = picker.pick(connections, { calls, queuedCount: 1, mayConnect: true }, START_MS);

  expect([chosen === undefined, picker.isWaiting]).toEqual([waits, waits]);
});

test.each<[State, boolean]>([
  [{}, true],
  [{ freeSlots: 0 }, false],
  [BUSY, false],
])("a batch goes on over a connection with %j: %s", (state, goesOn) => {
  const { picker, connections } = start([state]);

  picker.batches.begin(connections[0] as Http2Connection, 2, 0);

  expect(picker.batched(1) !== undefined).toBe(goesOn);
});

test.each([
  [0, 1],
  [1, 0],
])("after the pings %i and %i, the pool wakes once, at the earlier timeout", async (...order) => {
  const { picker, connections, onWake } = start([{}, {}]);
  for (const index of order) picker.probe(connections[index] as Http2Connection);
  const seen = [];

  for (const durationMs of [9, 1, 100]) {
    await pass(durationMs);
    seen.push([picker.isWaiting, onWake.mock.calls.length]);
  }

  expect(seen).toEqual([
    [true, 0],
    [false, 1],
    [false, 1],
  ]);
});

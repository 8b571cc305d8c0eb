import { expect, test } from "vitest";
import { IdlePingNegotiation } from "../../../../cluster/transport/idle-ping-negotiation.ts";
import { REQUESTED_PING_RATES } from "../../../../cluster/transport/raft-codec.ts";

const SETTINGS = { pingMs: 300, restPingMs: 10_000 };

function create(): { readonly rest: IdlePingNegotiation; readonly ends: string[] } {
  const ends: string[] = [];
  return { rest: new IdlePingNegotiation(SETTINGS, () => void ends.push("end")), ends };
}

/** Two nodes that have told each other that they need nothing. */
function createResting(nowMs: number): ReturnType<typeof create> {
  const created = create();
  created.rest.tell(nowMs);
  created.rest.hear(REQUESTED_PING_RATES.rest);
  return created;
}

function needPings(rest: IdlePingNegotiation): void {
  rest.need(6_000);
  rest.tell(6_000);
}

test("a node rests once both sides have said that they need nothing", () => {
  const { rest } = create();

  const own = rest.tell(5_000);
  const before = rest.isResting;
  rest.hear(REQUESTED_PING_RATES.rest);

  expect([own, before, rest.isResting]).toEqual([REQUESTED_PING_RATES.rest, false, true]);
});

test("a build that does not say what it needs gets every ping", () => {
  const { rest } = create();

  rest.tell(5_000);
  rest.hear(0);

  expect([rest.isResting, rest.isPingDue(5_001)]).toEqual([false, true]);
});

test.each([
  ["this node needs pings", needPings],
  ["the peer needs pings", (rest: IdlePingNegotiation) => rest.hear(REQUESTED_PING_RATES.pings)],
  ["the connection is a new one", (rest: IdlePingNegotiation) => rest.reset()],
])("a rest ends, once, when %s", (_name, end) => {
  const { rest, ends } = createResting(5_000);

  end(rest);
  end(rest);

  expect([rest.isResting, ends]).toEqual([false, ["end"]]);
});

test("a need lasts for ten pings", () => {
  const { rest } = create();

  rest.need(5_000);

  expect([rest.tell(7_999), rest.tell(8_000)]).toEqual([
    REQUESTED_PING_RATES.pings,
    REQUESTED_PING_RATES.rest,
  ]);
});

test("a node that has ended a rest does not rest again before it hears the peer", () => {
  const { rest } = createResting(5_000);

  rest.need(6_000);
  rest.tell(6_000);
  rest.tell(60_000);
  const unheard = rest.isResting;
  rest.hear(REQUESTED_PING_RATES.rest);

  expect([unheard, rest.isResting]).toEqual([false, true]);
});

test("resting nodes ping after a long pause, and miss what does not come", () => {
  const { rest } = createResting(5_000);

  expect([rest.isPingDue(14_999), rest.isPingDue(15_000)]).toEqual([false, true]);
  expect([rest.isOverdue(17_500, 5_000), rest.isOverdue(17_501, 5_000)]).toEqual([false, true]);
});

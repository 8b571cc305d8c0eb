// Method: feeds the meter with seconds of made-up measurements.
import { expect, test } from "vitest";
import type { ReceivedPing, Vitals } from "#transport";
import { LinkMeter } from "../../../../cluster/fitness/link-meter.ts";

function lateSecondsOf(ping: { rttMs: number; bytes?: number; isLoaded?: boolean }): number {
  const { rttMs, bytes = 0, isLoaded = false } = ping;
  const meter = new LinkMeter();
  const vitals = { isLoaded, pausedMs: 0 } as Vitals;
  meter.notePing({ vitals, rttMs: 300, echoedAtMs: 0, bytesRead: 0 });
  for (let second = 1; second <= 10; second++) {
    meter.notePing({ vitals, rttMs, echoedAtMs: second * 1_000, bytesRead: second * bytes });
    meter.endSecond();
  }
  return meter.lateSeconds;
}

test("the meter counts late pings, unless distance, traffic or load explains them", () => {
  expect(lateSecondsOf({ rttMs: 600 })).toBe(10);
  expect(lateSecondsOf({ rttMs: 320 })).toBe(0);
  expect(lateSecondsOf({ rttMs: 600, bytes: 1_000_000 })).toBe(0);
  expect(lateSecondsOf({ rttMs: 600, isLoaded: true })).toBe(0);
});

test("the meter counts the seconds in which no ping gets through", () => {
  const meter = new LinkMeter();
  meter.notePing({
    vitals: { isLoaded: false } as Vitals,
    rttMs: 1,
    echoedAtMs: 0,
    bytesRead: 0,
  });

  for (let second = 1; second <= 10; second++) {
    meter.expectEcho(second * 1_000);
    meter.endSecond();
  }

  expect(meter.lateSeconds).toBe(9);
});

test.each([
  { pausedMs: 0, seconds: 12 },
  { pausedMs: 4_000, seconds: 0 },
])(
  "the meter counts gaps under any load, unless the peer did not run: %o",
  ({ pausedMs, seconds }) => {
    const meter = new LinkMeter();
    const vitals = { isLoaded: true, pausedMs } as Vitals;

    for (let second = 1; second <= 12; second++) {
      meter.noteGap();
      const bytesRead = second * 1_000_000;
      if (second % 4 === 0) meter.notePing({ vitals, rttMs: 1, echoedAtMs: 0, bytesRead });
      meter.endSecond();
    }

    expect(meter.lateSeconds).toBe(seconds);
  },
);

/** Plays steps on a link whose best round trip is 100 ms. Each "." ends a second. */
function play(script: string): LinkMeter {
  const meter = new LinkMeter();
  const vitals = { isLoaded: false, pausedMs: 0 } as Vitals;
  const ping = (change: Partial<ReceivedPing>) =>
    meter.notePing({ vitals, rttMs: 100, echoedAtMs: 5_000, bytesRead: 0, ...change });
  const steps: Record<string, (value: number) => void> = {
    ".": () => meter.endSecond(),
    ping: (rttMs) => ping({ rttMs }),
    late: () => ping({ rttMs: 900 }),
    read: (bytesRead) => ping({ bytesRead }),
    old: () => ping({ vitals: undefined }),
    first: () => ping({ rttMs: undefined, echoedAtMs: undefined }),
    wait: (ms) => meter.expectEcho(5_000 + ms),
    gap: () => meter.noteGap(),
    rest: () => meter.noteRest(),
    load: () => meter.excuse(),
    pause: (ms) => meter.excusePause(ms),
  };
  ping({});
  for (const [, name = "", value] of script.matchAll(/(\.|[a-z]+)(\d*)/g)) {
    (steps[name] ?? expect.unreachable(name))(Number(value));
  }
  return meter;
}

test.each([
  ["ping249", 0],
  ["ping250", 1],
  [".. ping250", 0],
  [".. ping251", 1],
  ["first ping250", 1],
  ["wait1300", 0],
  ["wait1301", 1],
  ["rest .. wait9000", 0],
  ["rest ... wait9000", 1],
  ["late gap", 1],
  [`late . gap ${".".repeat(18)}`, 2],
  [`late gap ${".".repeat(20)}`, 0],
  ["late .. load", 0],
  ["late ... load", 1],
  ["load ... late", 0],
  ["load .... late", 1],
  ["old late gap", 0],
  ["gap pause249", 1],
  ["late gap pause250", 0],
  ["pause250 . gap", 0],
  ["pause250 .. gap", 1],
  ["gap .. pause1000", 0],
  ["gap ... pause1000", 1],
  ["gap ... pause1001", 0],
  ["gap . ping100 pause9000", 1],
  [". gap . ping100", 2],
  [". gap ......... ping100", 3],
  [". gap ......... ping100 ......... ping100", 3],
  [". gap ......... pause250 ping100", 1],
])("the steps %s leave %i late seconds", (script, seconds) => {
  expect(play(script).lateSeconds).toBe(seconds);
});

test.each([
  ["gap . gap . gap .", 1],
  ["gap . gap . gap . ping100", 4],
  [". wait9000 . gap .", 1],
  [`${".".repeat(30)} gap ...`, 0],
])("the steps %s leave %i seconds that need no further ping", (script, seconds) => {
  expect(play(script).confirmedSeconds).toBe(seconds);
});

test.each([
  ["read70000 read131071", false],
  ["read70000 read131072", true],
  ["read70000 . read131072", false],
  ["read70000 read0 read70000", true],
  ["read131072 .", true],
  ["read131072 ..", false],
])("after the steps %s, the link is crowded: %s", (script, isCrowded) => {
  expect(play(script).isCrowded).toBe(isCrowded);
});

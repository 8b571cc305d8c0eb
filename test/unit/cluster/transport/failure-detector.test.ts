import { beforeEach, describe, expect, test } from "vitest";

import { FailureDetector } from "../../../../cluster/transport/failure-detector.ts";

const SILENCE_MS = 1200;
let nowMs: number;
let detector: FailureDetector;

beforeEach(() => {
  nowMs = 1_000_000;
  detector = new FailureDetector(SILENCE_MS);
  detector.restart(nowMs);
});

/** Lets time pass in which the peer is heard every 200 ms, and echoes or not. */
function pass(durationMs: number, peer: { isHeard: boolean; echoes: boolean }): void {
  for (const end = nowMs + durationMs; nowMs < end;) {
    nowMs += 200;
    if (peer.isHeard) detector.hear(nowMs);
    if (peer.echoes) detector.echo(nowMs - 150);
  }
}

describe("a peer", () => {
  test("that is heard and echoes is there", () => {
    pass(60_000, { isHeard: true, echoes: true });

    expect(detector.isSilent(nowMs)).toBe(false);
  });

  test("that is not heard for longer than the limit is silent", () => {
    pass(10_000, { isHeard: true, echoes: true });

    expect(detector.deadlineMs).toBe(nowMs + SILENCE_MS);
    expect(detector.isSilent(nowMs + SILENCE_MS)).toBe(false);
    expect(detector.isSilent(nowMs + SILENCE_MS + 1)).toBe(true);
  });

  test("that is heard but echoes nothing for twice the limit is silent", () => {
    pass(10_000, { isHeard: true, echoes: true });
    pass(2200, { isHeard: true, echoes: false });
    expect(detector.isSilent(nowMs)).toBe(false);

    pass(200, { isHeard: true, echoes: false });

    expect(detector.isSilent(nowMs)).toBe(true);
  });

  test("is not blamed for time in which this node did not run", () => {
    pass(10_000, { isHeard: true, echoes: true });
    nowMs += SILENCE_MS;

    detector.discountPause(SILENCE_MS, nowMs);

    expect(detector.deadlineMs).toBe(nowMs + SILENCE_MS);
  });

  test("that is not heard for half of the limit is doubted, and again when others doubt it", () => {
    pass(10_000, { isHeard: true, echoes: true });
    expect(detector.suspectedAtMs).toBe(nowMs + SILENCE_MS / 2);

    // It rested: nothing was to be heard from it. Now it gets the other half.
    nowMs += 8_000;
    detector.restart(detector.doubtedSinceMs(nowMs));

    expect(detector.deadlineMs).toBe(nowMs + SILENCE_MS / 2);
  });

  test("that starts in a crowd gets more time, and is doubted as early", () => {
    detector.beLenient(nowMs + 10_000);
    expect(detector.deadlineMs).toBe(nowMs + 8 * SILENCE_MS);
    expect(detector.suspectedAtMs).toBe(nowMs + SILENCE_MS / 2);

    pass(10_000, { isHeard: true, echoes: true });

    expect(detector.deadlineMs).toBe(nowMs + SILENCE_MS);
  });

  test("that echoes late, out of order, is not further behind for it", () => {
    detector.echo(nowMs + 2000);
    detector.echo(nowMs + 100);
    detector.hear(nowMs + 4000);

    expect(detector.isSilent(nowMs + 4400)).toBe(false);
  });

  test("that was only slow gets twice the time, until a minute has passed without a mistake", () => {
    detector.noteFalseAlarm(nowMs);
    detector.restart(nowMs);
    expect(detector.deadlineMs).toBe(nowMs + 2 * SILENCE_MS);

    for (let mistake = 0; mistake < 10; mistake++) detector.noteFalseAlarm(nowMs);
    expect(detector.deadlineMs).toBe(nowMs + 8 * SILENCE_MS);

    for (let minute = 0; minute < 3; minute++) {
      pass(61_000, { isHeard: true, echoes: true });
      expect(detector.isSilent(nowMs)).toBe(false);
    }
    expect(detector.deadlineMs).toBe(nowMs + SILENCE_MS);
  });
});

describe("the timeout during a recovery", () => {
  const EXTENDED_MS = 3 * SILENCE_MS;

  /** Lets time pass in which the peer pings. Returns the timeout after the last ping. */
  function ping(durationMs: number, { everyMs = 300, echoAgeMs = 300, busyShare = 0.3 } = {}) {
    for (const end = nowMs + durationMs; nowMs < end;) {
      nowMs += everyMs;
      detector.restart(nowMs);
      detector.recovery.notePing(nowMs, { echoedAtMs: nowMs - echoAgeMs, busyShare });
    }
    return detector.deadlineMs - nowMs;
  }

  function thaw(): void {
    ping(10_000);
    nowMs += 30_000;
    detector.discountPause(30_000, nowMs);
  }

  test("is extended after this node's own pause, until pings were prompt for three seconds", () => {
    thaw();
    expect(detector.isSilent(nowMs + 2 * SILENCE_MS)).toBe(false);

    expect(ping(3_000)).toBe(EXTENDED_MS);
    expect(ping(300)).toBe(SILENCE_MS);
  });

  const SLOW = [{ everyMs: 700 }, { echoAgeMs: 700 }, { busyShare: 1 }];
  test.each(SLOW)("stays so for ten seconds with %j", (late) => {
    thaw();

    expect(ping(9_000, late)).toBe(EXTENDED_MS);
    expect(ping(1_000, late)).toBe(SILENCE_MS);
  });

  test("needs another three seconds after one late ping", () => {
    thaw();
    ping(2_700);
    ping(700, { everyMs: 700 });

    expect(ping(2_700)).toBe(EXTENDED_MS);
    expect(ping(300)).toBe(SILENCE_MS);
  });

  test("is extended for a peer that stays busy after its pause, for a minute", () => {
    detector.recovery.noteReturn(nowMs);

    expect(ping(59_000, { busyShare: 1 })).toBe(EXTENDED_MS);
    expect(ping(4_000, { busyShare: 1 })).toBe(SILENCE_MS);
  });

  test.each([
    ["noteReturn", SILENCE_MS],
    ["noteRestart", EXTENDED_MS],
  ] as const)("of a peer that is calm after %s and busy later is %d ms", (event, timeoutMs) => {
    detector.recovery[event](nowMs);
    expect(ping(4_000)).toBe(SILENCE_MS);

    expect(ping(1_000, { busyShare: 1 })).toBe(timeoutMs);
  });
});

test("the echo of a far peer may take a round trip longer", () => {
  detector.latency.add(300);
  detector.hear(nowMs + 2_000);

  expect(detector.deadlineMs).toBe(nowMs + 2_700);
});

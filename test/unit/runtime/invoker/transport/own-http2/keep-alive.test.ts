// One connection over hours and months, under a clock that the test moves.
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { KeepAlive } from "#runtime/invoker/transport/own-http2/keep-alive";
import {
  TRANSPORT_DEFAULTS,
  type TransportOptions,
} from "#runtime/invoker/transport/transport-options";

const DAY_MS = 24 * 60 * 60 * 1000;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
});
afterEach(() => {
  vi.useRealTimers();
});

/** @param answers whether the peer answers pings, 10 ms later */
function start(options: Partial<TransportOptions>, answers = true) {
  const events: string[] = [];
  const path: KeepAlive = new KeepAlive({
    transport: { ...TRANSPORT_DEFAULTS, ...options },
    serial: 0,
    nowMs: () => performance.now(),
    sendPing: (payload) => {
      events.push("ping");
      const copy = Buffer.from(payload);
      if (!answers) return;
      setTimeout(() => {
        path.heard();
        path.onPong(copy);
      }, 10);
    },
    onIdle: () => events.push("idle"),
    routes: { addresses: () => [] },
    socket: () => undefined,
    onTimeout: () => events.push("lost"),
  });
  path.noteAnswer(performance.now() - 50);
  path.start(performance.now() - 50);
  return { path, events };
}

describe("a connection with open streams", () => {
  test.each([
    ["every 40 s by default", {}, 10 * 60_000, 14],
    ["never when the interval is zero", { keepAliveIntervalMs: 0 }, DAY_MS, 0],
    ["once in 30 days", { keepAliveIntervalMs: 30 * DAY_MS }, 31 * DAY_MS, 1],
  ])("is asked %s", (_, options, durationMs, pings) => {
    const { path, events } = start(options);
    path.hasStreams = true;

    vi.advanceTimersByTime(durationMs);

    expect(events).toEqual(Array(pings).fill("ping"));
  });

  test("bears with servers of gRPC, which forgive two pings within 5 minutes", () => {
    const { path, events } = start({ pingPauseMs: 310_000 });
    path.hasStreams = true;
    let strikes = 0;
    let lastPingMs = Number.NEGATIVE_INFINITY;

    for (let second = 0; second < 3_600; second++) {
      if (second === 1_800) {
        strikes = 0;
        path.heardStream();
      }
      vi.advanceTimersByTime(1_000);
      // Calls that come meanwhile ask whether it can be used.
      if (second % 60 === 0 && !path.isTrusted(performance.now())) path.probe();
      if (events.splice(0).length === 0) continue;
      if (performance.now() - lastPingMs < 300_000) strikes += 1;
      lastPingMs = performance.now();
    }

    expect(strikes).toBe(2);
    expect(performance.now() - lastPingMs).toBeLessThan(400_000);
  });

  test("is lost when it does not answer in time, and never without a limit", () => {
    const limited = start({}, false);
    const patient = start({ keepAliveTimeoutMs: 0 }, false);
    limited.path.hasStreams = true;
    patient.path.hasStreams = true;

    vi.advanceTimersByTime(61_000);
    limited.path.stop();
    vi.advanceTimersByTime(DAY_MS);

    expect(limited.events).toEqual(["ping", "lost"]);
    expect(patient.events).toEqual(["ping"]);
  });

  test("is not lost while something else arrives before the answer", () => {
    const { path, events } = start({}, false);
    path.hasStreams = true;
    vi.advanceTimersByTime(41_000);

    for (let i = 0; i < 10; i++) {
      vi.advanceTimersByTime(10_000);
      path.heard();
    }

    expect(events).toEqual(["ping"]);
  });
});

test.each([
  ["after five minutes by default", {}, 301_000, ["idle"]],
  ["not when that is turned off", { idleCloseMs: 0 }, 100 * DAY_MS, []],
])("an idle connection is closed %s", (_, options, durationMs, expected) => {
  const { path, events } = start({ keepAliveIntervalMs: 10 * DAY_MS, ...options });

  vi.advanceTimersByTime(durationMs);
  path.stop();

  expect(events).toEqual(expected);
});

test("a quiet connection is trusted for as long as the way to it is", () => {
  const { path } = start({});
  path.probe();
  vi.advanceTimersByTime(10);
  const trusted: boolean[] = [];

  for (const quietMs of [100, 100, 100]) {
    vi.advanceTimersByTime(quietMs);
    trusted.push(path.isTrusted(performance.now()));
  }

  expect(trusted).toEqual([true, true, false]);
});

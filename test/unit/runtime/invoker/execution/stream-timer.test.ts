// The inactivity timeout is 100 ms, the abort timeout 1,000 ms, and the grace period 5 ms.
import { expect, test } from "vitest";
import type { Attempt } from "#runtime/invoker/attempt/attempt";
import { StreamTimer } from "#runtime/invoker/execution/stream-timer";
import { stub } from "../../../stub.ts";
import { fakeTime } from "../parts.ts";

function start() {
  const time = fakeTime();
  const fired: string[] = [];
  const attempt = stub<Attempt>({ phase: "live", context: { abortTimeoutMs: 1_000 } });
  const onTimeout = (timeout: string) => fired.push(`${timeout} ${time.elapsedMs()}`);
  const stream = { options: { attempt, inactivityTimeoutMs: 100 }, isMute: false, onTimeout };
  const timer = new StreamTimer(stub(stream), stub({ ...time, limits: { drainTimeoutMs: 5 } }));
  const rearm = (changes: Partial<Attempt>) => {
    Object.assign(attempt, changes);
    timer.arm(false);
  };
  timer.noteActivity();
  const actions = {
    open: () => timer.arm(false),
    replay: () => timer.arm(true),
    message: () => timer.noteActivity(),
    beat: () => timer.restart(),
    keep: () => timer.keepUnusedInactivity(),
    step: () => rearm({ suspension: "wanted" }),
    close: () => rearm({ phase: "half-closed" }),
    drain: () => timer.startGrace("drain"),
    mute: () => Object.assign(stream, { isMute: true }),
  };
  return { ...time, fired, actions };
}

test.each<[(keyof ReturnType<typeof start>["actions"] | number)[], string[]]>([
  [["open", 1, "message"], ["inactivity 101"]],
  [["open", "mute"], []],
  [["replay"], ["abort 1005"]],
  [["close", 30, "message"], ["abort 1035"]],
  [["close", 30, "beat"], ["abort 1135"]],
  [[30, "keep", "close"], ["abort 1105"]],
  [[300, "keep", "close"], ["abort 1305"]],
  [
    ["open", 100, "keep", "step"],
    ["inactivity 100", "overdue 1100"],
  ],
  [
    ["step", 1_000, "close"],
    ["overdue 1000", "abort 1005"],
  ],
  [
    ["step", 1_000, "close", "beat"],
    ["overdue 1000", "abort 2105"],
  ],
  [["step", "mute", "drain"], ["drain 5"]],
])("the events and pauses %j end in %j", (script, expected) => {
  const { actions, fired, pass } = start();

  for (const step of [...script, 3_000]) {
    if (typeof step === "number") pass(step);
    else actions[step]();
  }

  expect(fired).toEqual(expected);
});

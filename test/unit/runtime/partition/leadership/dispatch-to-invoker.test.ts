import { expect, test } from "vitest";
import { dispatchToInvoker } from "#runtime/partition/leadership/dispatch-to-invoker";
import { stub } from "../../../stub.ts";

test.each([
  ["invoke", "stored", undefined, "invoke"],
  ["abort", "stored", undefined, "noteAbort abort"],
  ["retry-now", "running", undefined, "retryNow"],
  ["fenced", "running", undefined, ""],
  ["fenced", "carried", undefined, "cutOff"],
  ["limits-granted", "running", 1, "grantLimits"],
  ["limits-granted", "stored", 1, "wake"],
  ["limits-granted", "stored", undefined, ""],
])(
  "the effect %s for a %s call, on request %s, calls %j",
  (kind, invocationId, askNumber, expected) => {
    const calls: string[] = [];
    const noting = (...names: string[]) =>
      Object.fromEntries(names.map((name) => [name, () => calls.push(name)]));
    const invoker = {
      ...noting("invoke", "abort", "retryNow", "cutOff", "grantLimits"),
      has: (id: string) => id !== "stored",
      carried: { ...noting("noteAbort"), has: (id: string) => id === "carried" },
      stored: noting("wake"),
    };

    dispatchToInvoker(stub(invoker), stub({}), stub({ kind, invocationId, grant: { askNumber } }));

    expect(calls.join(" ")).toBe(expected);
  },
);

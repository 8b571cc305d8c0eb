import { setImmediate as turn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import type { ActiveInvocation } from "#runtime/invoker/active-invocation";
import { AttemptStarter } from "#runtime/invoker/execution/attempt-starter";
import { stub } from "../../../stub.ts";
import { activeWith, fakeTime, type Some } from "../parts.ts";

test.each<[Some<ActiveInvocation>, Some<ActiveInvocation>, boolean[]]>([
  [{}, {}, [true]],
  [{ suspicion: { isMute: false } }, {}, [false]],
  [{ skipped: {} }, {}, [false]],
  [{ lastDeploymentId: undefined }, {}, [false]],
  [{}, { phase: "over" }, []],
  [{}, { attemptCount: 2 }, []],
])(
  "after a failure without a response, a call with %j and then %j starts as probed: %j",
  async (before, meanwhile, starts) => {
    const seen: boolean[] = [];
    const readInput = () => {
      seen.push(active.wasWorkerUp);
      return new Promise<never>(() => {});
    };
    const active = activeWith({
      suspicion: { isMute: true },
      wasWorkerUp: true,
      host: { readInput },
      ...before,
    });
    const environment = { replays: { admit: vi.fn(), takeForRead: vi.fn() } };
    const starter = new AttemptStarter(
      stub({ options: fakeTime(), environment, incidents: { isUp: async () => true } }),
    );

    starter.start(active);
    Object.assign(active, meanwhile);
    await turn();

    expect(seen).toEqual(starts);
  },
);

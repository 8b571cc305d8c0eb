import { type Context, service } from "@restatedev/restate-sdk";
import type { Scenario } from "../scenario.ts";

/** More than run at once in a small installation. */
const WAITING = 1_100;
/** The short form makes slots few instead of handlers many. */
const SHORT = { waiting: 60, slots: "20" };
const SENDERS = 32;

export const scenario: Scenario = {
  says: "handlers that only wait cost other calls nothing, and all of them wake up",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const { isShort } = stage;
    const count = isShort ? SHORT.waiting : WAITING;
    const slots = { WORKER__INVOKER__CONCURRENT_INVOCATIONS_LIMIT: SHORT.slots };
    const node = await stage.node(isShort ? { settings: slots } : {});
    const ids = new Set<string>();
    let ended = 0;
    const waiting = service({
      name: "Waiting",
      handlers: {
        wait: async (context: Context): Promise<void> => {
          const { id, promise } = context.awakeable<string>();
          ids.add(id);
          await promise;
          ended++;
        },
        echo: async (_context: Context, value: string): Promise<string> => value,
      },
    });
    await stage.register(node, await stage.serve(waiting));
    await stage.call(node, "Waiting/echo", "warm");

    await each(count, () => stage.call(node, "Waiting/wait/send"));
    const echo = await stage.call(node, "Waiting/echo", "next", { timeoutMs: 30_000 });
    await until(() => ids.size === count);
    const startedMs = performance.now();
    const tokens = [...ids];
    await each(count, (i) => stage.call(node, `restate/awakeables/${tokens[i]}/resolve`, "go on"));
    await until(() => ended >= count);

    stage.check("the next call is answered", echo.text === '"next"', echo);
    stage.check("all handlers wake up", ended === count, { ended, count });
    stage.note("next call while they wait", echo.ms, "ms");
    stage.note("until all have ended", performance.now() - startedMs, "ms");
  },
};

/** Does something `count` times, some at once. */
async function each(count: number, act: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const work = async () => {
    while (next < count) await act(next++);
  };
  await Promise.all(Array.from({ length: SENDERS }, work));
}

/** Waits for something that has to happen; what did not after two minutes shows in the checks. */
async function until(isDone: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + 120_000;
  while (!isDone() && performance.now() < deadlineMs) {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

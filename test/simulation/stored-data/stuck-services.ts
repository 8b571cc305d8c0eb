/** Handlers and requests that leave calls stuck at limits in a recorded data directory. */
import * as restate from "@restatedev/restate-sdk";
import type { ServerProcess } from "./server-process.ts";

/** The ids of the calls that cannot go on in format 5. */
export interface StuckCalls {
  /** Each holds what the other needs: a permit, and the only slot of their scope. */
  readonly deadlocked: readonly [withPermit: string, withSlot: string];
  /** They were cancelled in `acquire`, and wait for the signal "go" to finish their cleanup. */
  readonly cancelled: readonly [granted: string, asking: string];
  /** It waits for the permit that the first cancelled call has got. */
  readonly behindCancelled: string;
  /** The large call needs the whole budget, and the small one would fit. */
  readonly atBudget: readonly [large: string, small: string];
}

const JSON_CALL = {
  inputSerde: restate.serde.json as restate.Serde<unknown>,
  outputSerde: restate.serde.json as restate.Serde<unknown>,
};

export const limited = restate.service({
  name: "Limited",
  handlers: {
    hold: async (context: restate.Context, limit: string): Promise<string> => {
      const acquire = { service: "stet.limits", method: "acquire", parameter: { limit } };
      const outcome = await context.genericCall({ ...acquire, ...JSON_CALL }).then(
        () => "held",
        () => "cancelled",
      );
      await context.signal("go");
      return outcome;
    },
    go: async (context: restate.Context, id: string): Promise<void> => {
      context.invocation(restate.InvocationIdParser.fromString(id)).signal("go").resolve(true);
    },
    shared: restate.handlers.handler({ metadata: { "stet.limit": "shared" } }, async () => "ran"),
    spend: restate.handlers.handler(
      { metadata: { "stet.limit": "quota", "stet.cost": "tokens={$}" } },
      async (_context: restate.Context, tokens: number) => tokens,
    ),
  },
  options: { journalRetention: { days: 36_500 } },
});

export async function leaveStuckCalls(server: ServerProcess): Promise<StuckCalls> {
  await server.manage("PUT", "limits/rules", [
    ...["tenant", "shared", "gpu"].map((pattern) => ({ pattern, limits: { concurrency: 1 } })),
    { pattern: "quota", limits: { budgets: ["1000tokens/1mo"] } },
  ]);
  const send = async (status: string, path: string, body?: unknown) => {
    const { invocationId } = (await server.call(path, body)) as { invocationId: string };
    await server.whenStatus(invocationId, status);
    return invocationId;
  };
  const whenWaiting = (count: number) =>
    server.whenAnswer("SELECT count(*) AS answer FROM sys_limit_waits", count);

  const withPermit = await send("suspended", "restate/scope/tenant/send/Limited/hold", "shared");
  await whenWaiting(0);
  await server.whenStatus(withPermit, "suspended");
  const withSlot = await send("pending", "restate/scope/tenant/send/Limited/shared");
  await server.call("Limited/go", withPermit);
  await whenWaiting(2);

  const holder = await send("suspended", "Limited/hold/send", "gpu");
  const granted = await send("suspended", "Limited/hold/send", "gpu");
  const asking = await send("suspended", "Limited/hold/send", "gpu");
  const behindCancelled = await send("suspended", "Limited/hold/send", "gpu");
  await whenWaiting(5);
  for (const id of [granted, asking]) await server.manage("PATCH", `invocations/${id}/cancel`);
  await server.call("Limited/go", holder);
  await whenWaiting(4);

  await server.call("Limited/spend", 100);
  const large = await send("pending", "Limited/spend/send", 1_000);
  const small = await send("pending", "Limited/spend/send", 1);
  await whenWaiting(6);
  return {
    deadlocked: [withPermit, withSlot],
    cancelled: [granted, asking],
    behindCancelled,
    atBudget: [large, small],
  };
}

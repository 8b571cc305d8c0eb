/** The handlers of the calls that are stuck at limits in the data directory of `v5`. */
import * as restate from "@restatedev/restate-sdk";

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

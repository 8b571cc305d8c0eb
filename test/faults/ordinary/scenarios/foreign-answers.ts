import * as restate from "@restatedev/restate-sdk";
import type { Scenario } from "../scenario.ts";

const KEYS = 20;
const ROUNDS = 8;

export const scenario: Scenario = {
  says: "results that are kept for ever come back to whoever has their key, and to nobody else",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    const nodes = await stage.cluster(2);
    const [first] = nodes;
    if (first === undefined) return;
    const uri = await stage.serve(
      restate.service({
        name: "Kept",
        handlers: { echo: async (_context: restate.Context, value: string) => value },
        options: { idempotencyRetention: { milliseconds: Number.MAX_SAFE_INTEGER } },
      }),
    );
    await stage.register(first, uri);

    // Half of all leaders are on the other node, whichever is asked; half of the calls repeat a
    // key.
    const wrong: string[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      const answers = await Promise.all(
        Array.from({ length: 2 * KEYS }, async (_, i) => {
          const isRepeated = i % 2 === 0;
          const value = isRepeated ? `kept ${i}` : `fresh ${round} ${i}`;
          const headers = { "idempotency-key": value.replaceAll(" ", "-") };
          const node = nodes[(round + (i >> 1)) % nodes.length] ?? first;
          const answer = await stage.call(node, "Kept/echo", value, { headers });
          return { value, ...answer };
        }),
      );
      for (const { value, status, text } of answers) {
        if (status !== 200 || text !== JSON.stringify(value)) {
          wrong.push(`${value}: ${status} ${text.slice(0, 80)}`);
        }
      }
    }
    stage.check("every caller gets its own result", wrong.length === 0, wrong.slice(0, 5));

    const attached = await Promise.all(
      nodes.map(async ({ ingress }) => {
        const response = await fetch(`${ingress}/restate/invocation/Kept/echo/kept-0/attach`);
        return await response.text();
      }),
    );
    const isAttached = attached.every((text) => text === '"kept 0"');
    stage.check("who attaches later gets it too", isAttached, attached);
  },
};

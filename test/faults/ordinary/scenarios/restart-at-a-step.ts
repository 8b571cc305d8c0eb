import { setTimeout as sleep } from "node:timers/promises";
import { type Context, service } from "@restatedev/restate-sdk";
import type { Scenario } from "../scenario.ts";

const STEP_MS = 1_500;

export const scenario: Scenario = {
  says: "a node that is restarted lets the steps that run finish, and nobody does them again",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    let steps = 0;
    const working = service({
      name: "Working",
      handlers: {
        work: async (context: Context): Promise<string> =>
          await context.run("work", async () => {
            steps++;
            await sleep(STEP_MS);
            return "done";
          }),
      },
    });
    const node = await stage.node();
    await stage.register(node, await stage.serve(working));
    const { text } = await stage.call(node, "Working/work/send");
    while (steps === 0) await sleep(10);

    await node.end();
    node.spawn();
    await node.whenReady();
    const { invocationId } = JSON.parse(text) as { readonly invocationId: string };
    const answer = await fetch(`${node.ingress}/restate/invocation/${invocationId}/attach`);
    const result = await answer.text();

    stage.check("the call ends", result === '"done"', result);
    stage.check("the step ran once", steps === 1, steps);
  },
};

import { setTimeout as sleep } from "node:timers/promises";
import { handlers, type ObjectContext, object } from "@restatedev/restate-sdk";
import type { Scenario } from "../scenario.ts";

const STEP_MS = 800;

export const scenario: Scenario = {
  says: "an impatient timeout, a pause and a kill never let two steps of a key run at once",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    const running = new Map<string, number>();
    const most = new Map<string, number>();
    const work = async (context: ObjectContext): Promise<string> =>
      await context.run("work", async () => {
        const { key } = context;
        const count = (running.get(key) ?? 0) + 1;
        running.set(key, count);
        most.set(key, Math.max(count, most.get(key) ?? 0));
        await sleep(STEP_MS);
        running.set(key, (running.get(key) ?? 0) - 1);
        return "done";
      });
    const impatient = { inactivityTimeout: 100, abortTimeout: 100 };
    const worker = object({
      name: "Worker",
      handlers: { work, hurry: handlers.object.exclusive(impatient, work) },
    });
    const node = await stage.node();
    await stage.register(node, await stage.serve(worker));
    const command = async (id: string, name: string) =>
      await fetch(`${node.admin}/invocations/${id}/${name}`, { method: "PATCH" });
    /** Starts a call of a key, and waits until it is at its step. */
    const start = async (key: string): Promise<string> => {
      const { text } = await stage.call(node, `Worker/${key}/work/send`);
      while (!running.has(key)) await sleep(10);
      return (JSON.parse(text) as { invocationId: string }).invocationId;
    };

    const hurried = await stage.call(node, "Worker/hurried/hurry");
    const paused = await start("paused");
    await command(paused, "pause");
    await command(paused, "resume");
    const resumed = await fetch(`${node.ingress}/restate/invocation/${paused}/attach`);
    const answer = await resumed.text();
    await command(await start("killed"), "kill");
    const next = await stage.call(node, "Worker/killed/work");

    stage.check("a step longer than its timeouts counts", hurried.text === '"done"', hurried);
    stage.check("a paused call goes on", answer === '"done"', answer);
    stage.check("the key of a killed call is served", next.text === '"done"', next);
    for (const [key, count] of most) stage.check(`one step at a time, ${key}`, count === 1, count);
    stage.note("next call of the key after a kill", next.ms, "ms");
  },
};

import { type Context, type ObjectContext, object, service } from "@restatedev/restate-sdk";
import type { Scenario } from "../scenario.ts";

/** The original never answers some of these calls. */
const TIMEOUT_MS = 40_000;

export const scenario: Scenario = {
  says: "calls that were accepted before a deployment was removed finish there",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const started = Promise.withResolvers<void>();
    const gate = Promise.withResolvers<void>();
    let steps = 0;
    const worker = service({
      name: "Worker",
      handlers: {
        step: (context: Context) =>
          context.run("gated", async () => {
            steps += 1;
            started.resolve();
            await gate.promise;
            return "stepped";
          }),
      },
    });
    const account = object({
      name: "Account",
      handlers: {
        hold: async (context: ObjectContext) => {
          await context.run("gated", () => gate.promise);
          return context.key;
        },
      },
    });
    const node = await stage.node();
    const uri = await stage.serve(worker, account);
    const { id } = JSON.parse((await stage.ask(`${node.admin}/deployments`, { uri })).text);
    const send = async (target: string): Promise<string> =>
      JSON.parse((await stage.call(node, `${target}/send`)).text).invocationId;
    // One runs, one holds a key, and one waits for that key without having started.
    const ids = [await send("Worker/step"), await send("Account/a/hold")];
    ids.push(await send("Account/a/hold"));
    await started.promise;

    const removal = await fetch(`${node.admin}/deployments/${id}?force=true`, { method: "DELETE" });
    const refused = await stage.call(node, "Worker/step");
    stage.check("the deployment is removed", removal.status === 202, removal.status);
    stage.check("a new call is refused", refused.status === 404, refused.text);
    stage.check("the step under way is not cut", steps === 1, steps);
    await node.end("SIGKILL");
    node.spawn();
    await node.whenReady();
    gate.resolve();

    const results = await Promise.all(
      ids.map((invocationId) =>
        stage.call(
          node,
          "restate/attach",
          { target: "invocation", invocationId },
          { timeoutMs: TIMEOUT_MS },
        ),
      ),
    );
    const texts = results.map(({ text }) => text);
    const isAnswered = texts.join() === '"stepped","a","a"';
    stage.check("all have their results, after a restart too", isAnswered, texts);
  },
};

import { type Context, service } from "@restatedev/restate-sdk";
import type { Scenario } from "../scenario.ts";

export const scenario: Scenario = {
  says: "a node that refuses calls since it has too many still answers probes",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const started = Promise.withResolvers<void>();
    const gate = Promise.withResolvers<void>();
    const gated = service({
      name: "Gated",
      handlers: {
        pass: async (_: Context): Promise<string> => {
          started.resolve();
          await gate.promise;
          return "passed";
        },
      },
    });
    const node = await stage.node({ settings: { INGRESS__CONCURRENT_API_REQUESTS_LIMIT: "1" } });
    await stage.register(node, await stage.serve(gated));

    const running = stage.call(node, "Gated/pass");
    await started.promise;
    const refused = await stage.call(node, "Gated/pass");
    const probes = [
      `${node.ingress}/restate/health`,
      `${node.admin}/health`,
      `${node.node}/health`,
    ];
    const answers = await Promise.all(probes.map(async (url) => (await fetch(url)).status));
    gate.resolve();
    const { text } = await running;

    stage.check("a call too many is refused as such", refused.status === 429, refused);
    stage.check("probes are answered", `${answers}` === "200,200,200", answers);
    stage.check("the call under way ends", text === '"passed"', text);
  },
};

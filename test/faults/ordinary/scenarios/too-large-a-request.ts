import type { Scenario } from "../scenario.ts";

const CHARACTERS = 130_000_000;

export const scenario: Scenario = {
  says: "a request above what a node can carry is refused, whatever the limit is set to",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    const settings = {
      NETWORKING__MESSAGE_SIZE_LIMIT: "600MiB",
      INGRESS__REQUEST_SIZE_LIMIT: "600MiB",
    };
    const node = await stage.node({ settings });
    await stage.register(node, await stage.handlers());

    const large = await stage.call(node, "Handlers/echo", "x".repeat(CHARACTERS));
    const small = await stage.call(node, "Handlers/echo", "small");

    // The client may find the connection closed before it has read the answer.
    stage.check("it is refused", large.status === 413 || large.status === 0, large);
    stage.check("the limit that holds is in the log", node.log.includes("125829120 holds"));
    stage.check("small calls are answered", small.status === 200, small);
  },
};

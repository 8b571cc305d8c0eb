import { setTimeout as sleep } from "node:timers/promises";
import { startDelayProxy } from "#fixtures/delay-proxy";
import type { Scenario } from "../scenario.ts";

/** Far below what a ping in use takes to notice it, and far above what a call takes. */
const PATIENCE_MS = 10_000;

export const scenario: Scenario = {
  says: "the call after a load balancer has forgotten the connection is served as any other",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const node = await stage.node();
    const near = new URL(await stage.handlers());
    const path = await startDelayProxy({ targetPort: Number(near.port) });
    stage.onClose(() => path.stop());
    await stage.register(node, `http://127.0.0.1:${path.port}`);
    await stage.call(node, "Handlers/echo", "before");
    await sleep(1000);

    path.forgetConnections();
    const after = await stage.call(node, "Handlers/echo", "after", { timeoutMs: PATIENCE_MS });

    stage.check("it is answered", after.text === '"after"', after);
    stage.note("its answer took", after.ms, "ms");
  },
};

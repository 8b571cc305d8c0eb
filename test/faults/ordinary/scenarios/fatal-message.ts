import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Context, service } from "@restatedev/restate-sdk";
import type { Scenario } from "../scenario.ts";

export const scenario: Scenario = {
  says: "an invocation whose message was being read at two ends of its node is paused",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    const node = await stage.node();
    const gate = Promise.withResolvers<string>();
    const pass = (context: Context) => context.run("wait", () => gate.promise);
    await stage.register(node, await stage.serve(service({ name: "Gated", handlers: { pass } })));
    const sent = await stage.call(node, "Gated/pass/send");
    const { invocationId } = JSON.parse(sent.text) as { readonly invocationId: string };

    // No message is known that ends a node. What one would leave is the same after any end.
    await node.end("SIGKILL");
    const folder = join(node.folder, "data", node.name, "suspects");
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, invocationId), "2");
    node.spawn();
    await node.whenReady();

    const ask = async (query: string): Promise<string> =>
      (await stage.ask(`${node.admin}/query`, { query }, JSON_ANSWER)).text;
    const statusQuery = `SELECT status FROM sys_invocation WHERE id = '${invocationId}'`;
    let status = "";
    for (let i = 0; i < 500 && !status.includes("paused"); i++) {
      await new Promise((resolve) => setTimeout(resolve, 100));
      status = await ask(statusQuery);
    }
    const events = await ask(
      `SELECT event_json FROM sys_journal_events WHERE id = '${invocationId}'`,
    );
    stage.check("it is paused", status.includes("paused"), status);
    stage.check("its journal says why", events.includes("ended 2 times"), events);

    gate.resolve("done");
    const resumed = await fetch(`${node.admin}/invocations/${invocationId}/resume`, {
      method: "PATCH",
    });
    const attached = await fetch(`${node.ingress}/restate/invocation/${invocationId}/attach`);
    const result = await attached.text();
    stage.check("it ends when it is resumed", result === '"done"', [resumed.status, result]);
  },
};

const JSON_ANSWER = { headers: { accept: "application/json" } };

// Method: three nodes under virtual time, so that most handlers run in another partition, and on
// another node, than the coordinator of their limit.
import { expect, test } from "vitest";
import { decodeJson } from "#base/json-bytes";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import type { Handler } from "./nodes/sim-attempt.ts";
import type { HttpRequest } from "./nodes/sim-ports.ts";
import type { SimServer } from "./nodes/sim-server.ts";

const ask: Handler = async (attempt, tenant) => {
  const limits = (handler: string) => ({ service: "stet.limits", handler });
  const call = async (handler: string, input: object) =>
    await attempt.value(await attempt.call(limits(handler), input));
  const limit = `model/${tenant}`;
  const left = async () => {
    const { budgets } = (await call("budgets", { limit })) as { budgets: { left: number }[] };
    return budgets.map((budget) => budget.left);
  };
  const before = await left();
  const permit = await call("acquire", { limit, cost: { tokens: 50 } });
  const reserved = await left();
  await attempt.send(limits("release"), { permit, used: { tokens: attempt.key.length } });
  return [before, reserved, await left()];
};

test("a handler's query of budgets includes its own reservation and release", async () => {
  const { world, cluster } = await BackedUpBank.start({
    ...{ seed: 1, machines: 3, handlers: new Map([["Flow/run", ask]]) },
    settings: { partitionCount: 4, digestIntervalMs: 0, concurrentAttemptsMax: 1_000 },
  });
  const send = async (request: HttpRequest) => {
    const answer = await world.settle((cluster.servers[0] as SimServer).ask(request));
    return decodeJson(answer?.body as Uint8Array);
  };
  const rules = [{ pattern: "model/*", budgets: ["100tokens/1mo"] }];
  await send({ port: "admin", method: "PUT", path: "/stet/rule-sets/test", json: { rules } });

  // The length of the key is what the handler uses. The last one overspends.
  for (const used of [1, 2, 3, 4, 5, 6, 7, 120]) {
    const path = `/Flow/${"k".repeat(used)}/run`;
    const seen = await send({ port: "ingress", method: "POST", path, json: `${used}@example.com` });

    expect(seen).toEqual([[100], [50], [Math.max(0, 100 - used)]]);
  }
});

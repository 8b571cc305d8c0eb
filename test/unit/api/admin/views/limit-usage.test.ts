// What a token with limits learns of the use of limits.
import { expect, test } from "vitest";
import { limitUsageRoute } from "#api/admin/routes/limit-usage";
import type { LimitUsage } from "#core/api-types/limit-usage";

const level = (path: string) => ({
  ...{ path, rule: "*", concurrency: 1, running: 1, waiting: 2, oldest_at: null },
  ...{ cause: "concurrency", amounts: [], back_off: null },
});
const services = {
  rules: { view: () => ({ rules: [] }) },
  clock: { nowMs: () => 0 },
  registry: { view: () => ({ serviceNames: () => [] }) },
  limitUsage: {
    async *levels() {
      yield [level("eu")];
      yield [level("us")];
    },
    history: async () => ["*", "eu/*", "us/*"].map((pattern) => ({ pattern })),
  },
};

test.each([
  [undefined, 4, ["*", "eu/*", "us/*"]],
  [{ scopes: ["eu"] }, 2, ["eu/*"]],
  [{ services: ["Shop"] }, undefined, []],
  [{ scopes: ["eu"], keys: ["a*"] }, undefined, []],
  [{ anyOf: [{ scopes: ["us"] }, { scopes: ["eu"], services: ["Shop"] }] }, 2, ["us/*"]],
])("a token with the limits %j sees %s waiting calls", async (limits, waiting, patterns) => {
  const identity = { roles: ["reader"], limits };
  const request = { query: { levels: 1 }, identity, signal: new AbortController().signal };

  const { json } = await limitUsageRoute.handle(request as never, services as never);

  const { rules, history } = json as LimitUsage;
  expect([rules[0]?.waiting, history.map(({ pattern }) => pattern)]).toEqual([waiting, patterns]);
});

// A handler's limit counts its starts, and a step's limit counts the step's runs.
import { expect, test } from "vitest";
import { advanceToNextMonth } from "#fixtures/next-month";
import * as stet from "#libraries/handlers/index";
import { TestServer } from "#libraries/testing/index";

const model = stet.limit("model", { each: { budget: { tokens: 1_000, per: "month" } } });
const paid = { limit: model, cost: { tokens: 300 } };
const retry = { maxAttempts: 3, initialInterval: { milliseconds: 1 } };
let runs = 0;

function ask(): string {
  if (++runs < 3) throw new Error("The provider answers 500");
  return "answer";
}

const jobs = stet.service({
  name: "Jobs",
  handlers: {
    onHandler: stet.handler({ ...paid, retry }, (context) => context.step("ask", ask)),
    onStep: stet.handler({ retry }, (context) => context.step("ask", ask, paid)),
    left: async (context) => (await context.budget(model, "tokens"))?.left,
  },
});

test.each([
  ["onHandler", 700],
  ["onStep", 100],
] as const)("with the limit %s, three runs of a step leave %i tokens", async (name, left) => {
  const server = await TestServer.start({ services: [jobs], logger: () => undefined });
  await using _ = { [Symbol.asyncDispose]: () => server.stop() };
  await advanceToNextMonth(server);
  const client = server.client(jobs, { scope: "acme" });
  runs = 0;

  expect(await client[name]()).toBe("answer");

  expect(runs).toBe(3);
  expect(await client.left()).toBe(left);
});

// A user's program. The trial compiles it as an ES module and as CommonJS, and runs both.
import assert from "node:assert/strict";
import * as restate from "@restatedev/restate-sdk";
import * as stet from "stet-library";
import { applyResets } from "stet-library/page";
import { startTestServer, type TestServer } from "stet-library/testing";

// The compiler has to name the types of these exports in the project's own declarations.
export const model = stet.limit("model", {
  each: { budget: { tokens: 1_000, per: "month" }, whenSpent: "refuse" },
});
export const ofAcme = model.of("acme");
export const state = stet.state<{ title: string }>();
export const chat = stet.object({
  name: "Chat",
  state,
  index: ["title"],
  expiresAfter: { days: 30 },
  handlers: {
    answer: async (context, title: string) => {
      context.set("title", title);
      const stream = context.stream(context.key);
      try {
        await stream.run("ask", async ({ append }) => append(title), {
          limit: model,
          cost: { tokens: 600 },
        });
      } catch (error) {
        // This holds only if the library has loaded the same copy of the SDK as this program.
        if (error instanceof restate.TerminalError) return `refused with ${error.code}`;
        throw error;
      }
      return applyResets([], await stream.messages()).join();
    },
    title: stet.shared(async (context) => context.get("title")),
    budget: async (context) => context.budget(model, "tokens"),
  },
});
export const order = stet.workflow({
  name: "Order",
  handlers: { run: async (context) => context.list(chat) },
});
export const alone = stet.handler({}, async (context: stet.Context) => context.stream("a").share());
export const plain = (context: restate.Context) => stet.extend(context);

/** Fails to compile if the declarations of the package have decayed to `any`. */
export function misspell(context: stet.Context) {
  // @ts-expect-error The limit counts tokens.
  return context.step("ask", () => 1, { limit: model, cost: { token: 1 } });
}

async function call({ ingress }: TestServer, handler: string, input?: string): Promise<unknown> {
  const headers: Record<string, string> =
    input === undefined ? {} : { "content-type": "application/json" };
  const request = { method: "POST", headers, body: JSON.stringify(input) };
  const response = await fetch(`${ingress}/restate/scope/acme/call/Chat/a/${handler}`, request);
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text);
}

async function main(): Promise<void> {
  const options = { services: [chat], endpoint: { logger: () => {} }, disableRetries: true };
  await using server = await startTestServer(options);
  assert.equal(await call(server, "answer", "first"), "first");
  assert.equal(await call(server, "answer", "second"), "refused with 429");
  assert.equal(await call(server, "title"), "second");

  await server.advance({ days: 32 });
  assert.equal(await call(server, "title"), null);
  await assert.rejects(server.advance("soon"), /duration/);

  await server.setRules({ "model/*": { budgets: ["5000tokens/1mo"], when_spent: "refuse" } });
  await call(server, "answer", "third");
  assert.match(String(await call(server, "answer", "fourth")), /third,fourth$/);

  await server.reset();
  assert.equal(await call(server, "answer", "fifth"), "fifth");
  assert.equal(await call(server, "answer", "sixth"), "refused with 429");
}

// Nothing calls `process.exit`, so the program ends only if the test server leaves nothing behind.
void main().then(() => console.log("done"));

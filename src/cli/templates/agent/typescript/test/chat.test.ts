// Runs the handlers against a test server, whose time the tests control, and talks to them as the
// page does. `stet` has to be on the PATH.
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, test } from "node:test";
import { connect, follow, StetError, submitLink } from "stet-library/page";
import { startTestServer } from "stet-library/testing";
import type { Chat, ChatEvent } from "../src/chat.ts";
import { shop } from "../src/shop.ts";

// Tests always use the mock model.
delete process.env.OPENAI_API_KEY;
const { chat } = await import("../src/chat.ts");
const server = await startTestServer({ services: [chat], endpoint: { logger: () => {} } });
after(() => server.stop());

type Of<Type> = Extract<ChatEvent, { type: Type }>;

function open(tenant: string) {
  const stet = connect({ url: server.ingress, tenant });
  const chats = stet.objects<Chat>("Chat");
  const { call } = chats.get("first");

  /** Waits for an event of this type, and returns it with the text of the latest turn. */
  async function until<Type extends ChatEvent["type"]>(type: Type, count = 1) {
    const signal = AbortSignal.timeout(60_000);
    for await (const { messages } of follow(call.watch, { signal })) {
      const event = messages.filter((each): each is Of<Type> => each.type === type)[count - 1];
      const turn = messages.slice(messages.findLastIndex((each) => each.type === "start"));
      const text = turn.map((each) => (each.type === "text" ? each.text : "")).join("");
      if (event) return { event, text };
    }
    throw new Error(`No event "${type}" has come`);
  }
  return { stet, chats, call, until };
}

test("answers, charges the budget, and lists the conversation for its tenant alone", async () => {
  const { stet, chats, call, until } = open("acme");

  await call.ask("Repeat that");

  assert.equal((await until("end")).text, "I have said nothing yet.");
  const budget = await stet.budget("model", "tokens");
  assert.ok(budget && budget.left < budget.amount);
  assert.equal((await chats.list()).objects[0]?.values.title, "Repeat that");
  assert.deepEqual((await open("globex").chats.list()).objects, []);
});

for (const way of ["stop", "kill"]) {
  test(`after a ${way}, the model sees the text that the page has kept`, async () => {
    const { call, until } = open(way);
    await call.ask("Tell me a story");
    await call.ask("Repeat that");
    await until("text", 2);

    if (way === "stop") await call.stop((await until("start")).event.id);
    else await killAnswer(way);

    assert.equal((await until("end")).event.outcome, "stopped");
    const { text } = await until("end", 2);
    assert.match(text, /^I said: A parcel/);
    assert.doesNotMatch(text, /The end/);
  });
}

test("a killed answer ends on the page, without a further question", async () => {
  const { call, until } = open("killed");
  await call.ask("Tell me a story");
  await until("text", 2);

  await killAnswer("killed");

  assert.equal((await until("end")).event.outcome, "stopped");
});

/** Does what `stet invocations kill` does. */
async function killAnswer(tenant: string): Promise<void> {
  const turn = await fetch(`${server.admin}/stet/objects/Chat/first/state/turn?scope=${tenant}`);
  const { invocation } = await turn.json();
  await fetch(`${server.admin}/invocations/${invocation}/kill`, { method: "PATCH" });
}

test("a conversation goes on after its stream was deleted during an answer", async () => {
  const { call, until } = open("deleted");
  await call.ask("Tell me a story");
  await until("text");
  await fetch(`${server.ingress}/stet.streams/@deleted/first`, { method: "DELETE" });

  await call.ask("Hello");

  assert.match((await until("end", 2)).text, /^I am a mock/);
});

test("tools run in parallel, and the model gets their results and errors", async (t) => {
  const { find } = shop;
  const allBegun = Promise.withResolvers<void>();
  const finds = t.mock.method(shop, "find", async (...input: Parameters<typeof find>) => {
    if (input[1] === 8) allBegun.resolve();
    await allBegun.promise;
    return await find(...input);
  });
  const { call, until } = open("tools");

  await call.ask("Where are the orders 7, 404 and 8?");

  const { text } = await until("end");
  assert.equal(text, "Order 7 is on its way. There is no order 404. Order 8 is on its way.");
  assert.equal(finds.mock.callCount(), 3);
});

test("a stop aborts the running tools, and the model is not asked again", async (t) => {
  const begun = Promise.withResolvers<AbortSignal>();
  t.mock.method(shop, "find", (_: string, __: number, signal: AbortSignal) => {
    begun.resolve(signal);
    return once(signal, "abort");
  });
  const { call, until } = open("impatient");
  await call.ask("Where are the orders 7 and 8?");
  const signal = await begun.promise;

  await call.stop((await until("start")).event.id);

  const { event, text } = await until("end");
  assert.deepEqual([event.outcome, text, signal.aborted], ["stopped", "", true]);
});

test("only the manager gets the links, and the conversation goes on meanwhile", async (t) => {
  const mail = new Promise<string>((resolve) => t.mock.method(console, "log", resolve));
  const { call, until } = open("refunds");
  await call.ask("Refund order 7");
  const link = /Approve: (\S+)/.exec(await mail)?.[1] ?? "";
  assert.doesNotMatch(JSON.stringify(await until("approval")), /http/);

  await call.ask("Repeat that");
  assert.equal((await until("end", 2)).event.outcome, "answered");
  await submitLink(link);

  assert.equal((await until("decision")).event.text, "Order 7 was refunded.");
});

test("a refund that nobody approves ends after a day", async () => {
  const { call, until } = open("forgetful");
  await call.ask("Refund order 8");
  await until("approval");

  await server.advance({ hours: 25 });

  assert.equal((await until("decision")).event.text, "Order 8 was not approved in time.");
});

test("a model that keeps failing ends the turn, and not the conversation", async () => {
  const { call, until } = open("unlucky");

  await call.ask("Please fail");
  await call.ask("Repeat that");
  await server.advance({ minutes: 1 });

  assert.equal((await until("end")).event.outcome, "failed");
  assert.equal((await until("end", 2)).event.outcome, "answered");
});

test("a question that the model rejects costs nothing, and is forgotten", async () => {
  const { stet, call, until } = open("rude");

  await call.ask("Say something forbidden");

  assert.equal((await until("end")).event.outcome, "rejected");
  assert.equal((await stet.budget("model", "tokens"))?.left, 100_000);
  await call.ask("Repeat that");
  assert.equal((await until("end", 2)).event.outcome, "answered");
});

test("a spent budget says when it resets, and the conversation goes on with more", async () => {
  const { stet, call, until } = open("spender");
  await call.ask("Write a novel");
  await call.ask("Repeat that");

  const { event } = await until("end", 2);
  const resetsAt = (await stet.budget("model", "tokens"))?.resetsAt;
  assert.deepEqual(event, { type: "end", id: event.id, outcome: "refused", resetsAt });

  await server.setRules({ "model/spender": { budgets: ["200000tokens/1mo"] } });
  await call.ask("Repeat that");
  assert.equal((await until("end", 3)).event.outcome, "answered");
});

test("a question can be stopped while it waits for its turn", async () => {
  const { call, until } = open("waiting");
  await server.setRules({ "model/waiting": { rates: ["1/1h"] } });
  await call.ask("Repeat that");
  await call.ask("Repeat that");

  await call.stop((await until("start", 2)).event.id);

  const { event, text } = await until("end", 2);
  assert.deepEqual([event.outcome, text], ["stopped", ""]);
});

test("a retry that the budget cannot pay for is refused", async () => {
  const { call, until } = open("poor");
  await server.setRules({ "model/poor": { budgets: ["1000tokens/1mo"], when_spent: "refuse" } });
  await call.ask("Please fail");
  await server.advance({ minutes: 1 });

  assert.equal((await until("end")).event.outcome, "refused");
});

test("a very long question is refused", async () => {
  await assert.rejects(open("wordy").call.ask("?".repeat(2_001)), { status: 400 });
});

test("a conversation expires with its stream", async () => {
  const { chats, call, until } = open("idle");
  await call.ask("Repeat that");
  await until("end");
  await server.advance({ days: 30, minutes: -1 });
  const address = await call.watch();

  await server.advance({ minutes: 14 });

  assert.deepEqual((await chats.list()).objects, []);
  const isGone = (error: unknown) => error instanceof StetError && error.kind === "not-found";
  await assert.rejects(follow(address).next(), isGone);
});

import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { TestServer } from "#libraries/testing/index";

const DAY_MS = 86_400_000;

const reminders = restate.object({
  name: "Reminders",
  handlers: {
    remindIn: async (context: restate.ObjectContext, days: number) => {
      const client = context.objectSendClient(reminders, context.key);
      client.send(await context.date.now(), restate.rpc.sendOpts({ delay: { days } }));
    },
    send: async (context: restate.ObjectContext, askedAtMs: number) => {
      const nowMs = await context.date.now();
      context.set("sent", ((await context.get<number>("sent")) ?? 0) + 1);
      context.set("waited", nowMs - askedAtMs);
    },
    noteLater: async (context: restate.ObjectContext) => {
      await context.sleep(300);
      context.set("noted", true);
    },
    sleepTwice: async (context: restate.ObjectContext, days: number) => {
      const startMs = await context.date.now();
      await context.sleep({ days });
      await context.sleep({ days });
      context.set("slept", (await context.date.now()) - startMs);
    },
  },
});

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start({ services: [reminders] });
});
afterAll(() => server.stop());

test("a delayed call comes when its time has passed", async () => {
  server.time.stop();
  onTestFinished(() => server.time.run());
  await server.client(reminders, "ada").remindIn(30);
  await server.time.advance({ days: 29 });
  expect(await server.stateOf(reminders, "ada").get("sent")).toBeNull();

  await server.time.advance({ days: 1 });
  expect(await server.stateOf(reminders, "ada").get("sent")).toBe(1);
  expect(await server.stateOf(reminders, "ada").get("waited")).toBe(30 * DAY_MS);
});

test("sleeps follow one another at their own times", async () => {
  await server.ingress.objectSendClient(reminders, "bob").sleepTwice(10);
  await server.time.advance("25d");
  const sleptMs = await server.stateOf(reminders, "bob").get("slept");
  expect(Math.round(Number(sleptMs) / DAY_MS)).toBe(20);
});

test("what was begun goes on after a restart, at the same address", async () => {
  const before = server.baseUrl();
  const counted = server.stateOf(reminders, "eve");
  await server.client(reminders, "eve").remindIn(2);
  await server.restart();
  expect(server.baseUrl()).toBe(before);

  await server.time.advance("2d");
  expect(await counted.get("sent")).toBe(1);
});

test("setting one value keeps what a running handler writes meanwhile", async () => {
  const state = server.stateOf(reminders, "joe");
  await server.ingress.objectSendClient(reminders, "joe").noteLater();

  await state.set("sent", 5);

  expect(await state.getAll()).toEqual({ noted: true, sent: 5 });
});

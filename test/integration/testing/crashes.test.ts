import { setTimeout as pause } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { expect, test } from "vitest";
import { everyCrash, randomFaults, type Scenario } from "#libraries/testing/index";

/** Runs scenarios with a handler of its own, which knows how often it has begun and what it did. */
function payments(pay: (context: restate.ObjectContext, charged: string[]) => Promise<unknown>) {
  const charged: string[] = [];
  const payment = restate.object({
    name: "Payments",
    handlers: { pay: (context: restate.ObjectContext) => pay(context, charged) },
  });
  const scenario: Scenario = async (server) => {
    charged.length = 0;
    await server.client(payment, "ada").pay();
  };
  return { charged, scenario, options: { services: [payment] } };
}

test("correct handlers pass, wherever they are interrupted", async () => {
  let runs = 0;
  const { options, scenario } = payments(async (context) => {
    const id = context.rand.uuidv4();
    await context.run("charge", () => id);
    await context.sleep(1);
    context.set("paid", id);
    return id;
  });
  await everyCrash(options, async (server) => {
    runs++;
    await scenario(server);
    expect(await server.stateOf({ name: "Payments" }, "ada").get("paid")).toMatch(/^[\da-f-]{36}$/);
  });
  expect(runs).toBeGreaterThan(5);
  await randomFaults(options, scenario, { runs: 5, seed: 1 });
});

test("a step that cannot be repeated is named", async () => {
  const { options, scenario, charged } = payments(async (context, list) => {
    await context.run("charge", () => void list.push("card"));
  });
  const once: Scenario = async (server) => {
    await scenario(server);
    expect(charged).toEqual(["card"]);
  };
  await expect(everyCrash(options, once)).rejects.toThrow(
    /^Interrupted when the .*step "charge" of Payments\/pay was on its way: .*'card', 'card'/s,
  );
});

test("a handler that does something else when it runs again is found", async () => {
  const { options, scenario } = payments(async (context, list) => {
    list.push("begun");
    if (list.length % 2 === 1) await context.run("first", () => 1);
    await context.sleep(1);
  });
  await expect(everyCrash(options, scenario)).rejects.toThrow(
    /^Interrupted when .*: step 1 \(run "first"\): The handler now takes another step here: sleep/,
  );
});

const reminders = restate.object({
  name: "Reminders",
  // An interruption must not cost this hour.
  options: { retryPolicy: { initialInterval: { hours: 1 }, maxInterval: { hours: 1 } } },
  handlers: {
    remindIn: async (context: restate.ObjectContext, days: number) => {
      context
        .objectSendClient(reminders, context.key)
        .send(restate.rpc.sendOpts({ delay: { days } }));
    },
    sleepThenSend: async (context: restate.ObjectContext, sleeps: readonly number[]) => {
      for (const days of sleeps) await context.sleep({ days });
      context.set("sent", await context.run("send", () => 1));
    },
    send: async (context: restate.ObjectContext) => {
      context.set("sent", ((await context.get<number>("sent")) ?? 0) + 1);
    },
  },
});

test.each<[string, Scenario]>([
  [
    "a call that is delayed by the 30 days that pass",
    async (server) => {
      await server.client(reminders, "ada").remindIn(30);
      await server.time.advance({ days: 30 });
    },
  ],
  [
    "two sleeps that fill the 14 days that pass",
    async (server) => {
      await server.ingress.objectSendClient(reminders, "ada").sleepThenSend([13, 1]);
      await server.time.advance({ days: 14 });
    },
  ],
  [
    "a step while time stands still",
    async (server) => {
      server.time.stop();
      await server.client(reminders, "ada").sleepThenSend([]);
    },
  ],
  [
    "a restart of the server",
    async (server) => {
      await server.client(reminders, "ada").remindIn(1);
      await server.restart();
      await server.time.advance("next-timer");
    },
  ],
])("an interruption takes no time: %s", async (_, act) => {
  const scenario: Scenario = async (server) => {
    await act(server);
    expect(await server.stateOf(reminders, "ada").get("sent")).toBe(1);
  };
  await everyCrash({ services: [reminders] }, scenario);
});

test("random faults do not use up the attempts of a handler with many steps", async () => {
  const { options, scenario } = payments(async (context) => {
    for (let step = 0; step < 12; step++) await context.run("charge", () => step);
  });
  const settings = { STET_DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "2" };

  await expect(
    randomFaults({ ...options, settings }, scenario, { runs: 1, seed: 1 }),
  ).resolves.toBe(undefined);
});

/** A scenario that does not wait for its call, but looks at the bank until it has been charged. */
function polled(charge: (charged: string[]) => Promise<unknown>, beforeLooking = (): void => {}) {
  const { options, charged } = payments((context, list) =>
    context.run("charge", () => charge(list)),
  );
  return everyCrash(options, async (server) => {
    charged.length = 0;
    await fetch(`${server.baseUrl()}/Payments/ada/pay/send`, { method: "POST" });
    beforeLooking();
    await expect.poll(() => charged.length, { interval: 1 }).toBeGreaterThan(0);
    // As a poll for one charge, without its wait for a second one to go away.
    expect(charged).toEqual(["card"]);
  });
}

test("a double charge is found by a test that polls, and a charge with a key passes", async () => {
  await expect(polled((list) => pause(20, list.push("card")))).rejects.toThrow(
    /^Interrupted when the .*step "charge" .*'card', 'card'/s,
  );
  await polled((list) => pause(20, list.includes("card") || list.push("card")));
});

test("a test that ends before a step has run again is told so", async () => {
  let answer = Promise.withResolvers<void>();
  const { options } = payments((context) => context.run("charge", () => answer.promise));
  const scenario: Scenario = async (server) => {
    answer = Promise.withResolvers();
    await server.ingress
      .objectSendClient<{ pay(): Promise<void> }>({ name: "Payments" }, "a")
      .pay();
    answer.resolve();
  };

  await expect(everyCrash(options, scenario)).rejects.toThrow("`await server.time.settle()`");
});

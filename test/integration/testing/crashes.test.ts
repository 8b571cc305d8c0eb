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

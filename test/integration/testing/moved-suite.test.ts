// What suites for `@restatedev/restate-sdk-testcontainers` say still compiles and works.
import * as restate from "@restatedev/restate-sdk";
import { expect, expectTypeOf, test } from "vitest";
import {
  RestateContainer,
  RestateTestEnvironment,
  type TestEnvironmentOptions,
} from "#libraries/testing/index";

let attempts = 0;
const cart = restate.object({
  name: "Cart",
  handlers: {
    countAttempts: async (context: restate.ObjectContext) => {
      attempts++;
      await context.sleep(50);
      return attempts;
    },
    failOnce: async (_: restate.ObjectContext) => {
      if (attempts++ === 0) throw new Error("not yet");
    },
  },
});
const OPTIONS: TestEnvironmentOptions = {
  services: [cart],
  logger: () => undefined,
  storage: "disk",
  serviceEndpointAccess: "testcontainers",
};

test("a container that always replays runs a handler again after a wait", async () => {
  attempts = 0;
  const container = () => new RestateContainer("1.8").alwaysReplay();
  await using server = await RestateTestEnvironment.start({ ...OPTIONS, container });

  expect(await server.client(cart, "a").countAttempts()).toBe(2);
});

test("the container of the second parameter wins over that of the options", async () => {
  attempts = 0;
  await using server = await RestateTestEnvironment.start(
    { ...OPTIONS, container: () => new RestateContainer() },
    () => new RestateContainer().disableRetries(),
  );

  await expect(server.client(cart, "a").failOnce()).rejects.toThrow("not yet");
});

test("the environment of a container wins over defaults, and its log can be read", async () => {
  let log = "";
  await using _ = await RestateTestEnvironment.start(OPTIONS, () =>
    new RestateContainer()
      .withEnvironment({ RESTATE_LOG_FORMAT: "json", RESTATE_DEFAULT_NUM_PARTITIONS: "3" })
      .withLogConsumer((lines) =>
        lines.on("data", (line) => {
          log += line;
        }),
      ),
  );

  await expect.poll(() => log).toMatch(/"partitionCount":3/);
  expect(log).not.toContain("WARN");
});

test("values of state have the type that the call or the whole state names", async () => {
  await using server = await RestateTestEnvironment.start(OPTIONS);
  const untyped = server.stateOf(cart, "a");
  const typed = server.stateOf<{ items: number; owner: string }>(cart, "a");

  await typed.setAll({ items: 1, owner: "ada" });
  await untyped.set("items", new TextEncoder().encode("7"), restate.serde.binary);
  const named = await untyped.get<number>("items");
  const known = await typed.get("items");
  const all = await untyped.getAll<{ items: number }>();

  expect([named, known, all]).toEqual([7, 7, { items: 7, owner: "ada" }]);
  expectTypeOf(named).toEqualTypeOf<number | null>();
  expectTypeOf(known).toEqualTypeOf<number | null>();
  expectTypeOf(all).toEqualTypeOf<{ items: number }>();
  expectTypeOf(typed.get).parameter(0).toEqualTypeOf<"items" | "owner">();
});

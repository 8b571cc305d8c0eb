// `state set` while calls change the same object, and `state get` of odd values.
import { expect, test } from "vitest";
import { Refusal, startAdmin } from "./fake-admin.ts";

const rowsOf = (state: object) =>
  Object.entries(state).map(([key, value]) => {
    return { service_key: "7", key, value: Buffer.from(`${value}`).toString("hex") };
  });

test.each([
  ["another value", "", { size: 1, seen: 2 }, 0],
  ["this value", "", { size: 2, seen: 2 }, 1],
  ["this value", "--force", { size: 2, seen: 2 }, 0],
])("a call changes %s meanwhile, with options '%s'", async (_, options, changed, exitCode) => {
  const states = [{ size: 1, seen: 1 }, changed];
  const outcomes = [new Refusal(409, "it is another one", "STATE_CHANGED"), {}];
  const admin = await startAdmin({
    "GET /services/Basket": { ty: "VirtualObject" },
    SELECT: () => rowsOf(states.shift() ?? {}),
    "POST /services/Basket/state": () => outcomes.shift(),
  });

  const ended = await admin.run(`state set Basket/7 size 3 --yes ${options}`);
  admin.close();

  const [, ...again] = admin.asked.filter(({ line }) => line.includes("/state"));
  const new_state = { size: [...Buffer.from("3")], seen: [...Buffer.from("2")] };
  const written = exitCode === 0 ? [{ body: { new_state, version: expect.any(String) } }] : [];
  expect([ended.exitCode, again]).toMatchObject([exitCode, written]);
});

test("a value that is no JSON is shown beside the others", async () => {
  const admin = await startAdmin({
    "GET /services/Basket": { ty: "VirtualObject" },
    SELECT: [...rowsOf({ size: 1 }), { service_key: "7", key: "raw", value: "00ff01" }],
  });

  const { printed } = await admin.run("state get Basket/7");
  admin.close();

  expect(printed.split("\n")).toEqual(["KEY   VALUE", "raw   base64:AP8B", "size  1"]);
});

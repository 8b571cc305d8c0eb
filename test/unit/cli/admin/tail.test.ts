import { expect, test } from "vitest";
import { Refusal, startAdmin } from "./fake-admin.ts";

const row = (id: string, state: string, second: number) => ({
  id,
  state,
  service: "Orders",
  key: null,
  handler: "ship",
  sentence: `is ${state}`,
  created_at: "2026-12-26T03:00:00.000Z",
  modified_at: `2026-12-26T03:00:0${second}.000Z`,
  about: [{ name: "order", value: id }],
  input: '{"cut',
});
const page = (...invocations: object[]) => ({ indexing: null, next_page: null, invocations });
const LIST = "GET /stet/invocations?show=service%3AOrders";
const END = new Refusal(403, "the token was revoked");

test("tail prints each state of an invocation once, also after the node was away", async () => {
  const [old, first] = [row("old", "succeeded", 0), row("a", "running", 1)];
  const changed = [
    page(first),
    page(row("b", "queued", 2), first, old),
    new Refusal(503, "it starts"),
    page(row("b", "succeeded", 3), row("a", "failing", 1), old),
  ];
  const failing = [page(), page(), page(row("a", "failing", 1))];
  const admin = await startAdmin({
    "GET /services/Orders": { ty: "Service" },
    [`${LIST}&`]: () => changed.shift() ?? END,
    [LIST]: () => failing.shift(),
  });

  const { printed, noted, exitCode } = await admin.run("tail Orders -n 1");
  admin.close();

  expect(printed.split("\n").map((line) => line.slice(10))).toEqual([
    "running    a  Orders/ship  order=a  is running",
    "queued     b  Orders/ship  order=b  is queued",
    "succeeded  b  Orders/ship  order=b  is succeeded",
    "failing    a  Orders/ship  order=a  is failing",
  ]);
  expect([noted, exitCode]).toEqual([expect.stringContaining("Trying again"), 6]);
});

test("it asks less often while nothing happens or the node fails, until there is news", async () => {
  const times = <T>(count: number, answer: T) => Array.from({ length: count }, () => answer);
  const changed = [
    ...times(5, page()),
    page(row("a", "running", 1)),
    ...times(6, new Refusal(503, "it starts")),
    page(),
  ];
  const admin = await startAdmin({
    "GET /services/Orders": { ty: "Service" },
    [`${LIST}&`]: () => changed.shift() ?? END,
    [LIST]: page(),
  });

  const { pausesMs } = await admin.run("tail Orders");
  admin.close();

  expect(pausesMs.map((ms) => ms / 1_000)).toEqual([0.5, 1, 2, 3, 3, 0.5, 1, 2, 4, 8, 15, 15, 3]);
});

const WHOLE = { payloads: { a: { input: btoa('{"order":1}'), result: btoa('"done"') } }, left: [] };

test.each([
  [WHOLE, { input: { order: 1 }, result: "done" }],
  [new Refusal(403, "no payloads"), {}],
])("its JSON has whole payloads, or none", async (answer, payloads) => {
  const admin = await startAdmin({
    "GET /stet/payloads?ids=a": answer,
    "GET /stet/invocations?": page(row("a", "succeeded", 1)),
  });

  const { printed } = await admin.interrupt("tail --json");
  admin.close();

  const { input: _, ...facts } = row("a", "succeeded", 1);
  expect(JSON.parse(printed)).toEqual({ ...facts, ...payloads });
});

import { afterEach, expect, test } from "vitest";
import { type FakeAdmin, NO_BODY, startAdmin } from "./fake-admin.ts";

const since = "2026-01-01T00:00:00.000Z";
const REFUND = { service: "Payments", key: null, handler: "refund", held_by: null, since };
const CAUSES = [
  { ...REFUND, fingerprint: "ab12", state: "failing", count: 300, trend: "growing", step: "bank" },
  { ...REFUND, fingerprint: "ab34", state: "failed", count: 2, known: { note: "cards" } },
];
const STALL = { ...REFUND, fingerprint: "9f", stalled: "limit", count: 6, trend: "steady" };
const REPORT = { fingerprint: "cd56", name: "report", failures_in_row: 3, reason: "gone", since };

let admin: FakeAdmin;
afterEach(() => admin.close());

async function run(words: string) {
  // The first question after a start finds no index.
  const early = [{ sentence: "Still counting.", indexing: { part: 0 }, causes: [] }];
  admin = await startAdmin({
    "GET /stet/summary": () => early.shift() ?? { sentence: "300 keep failing.", causes: CAUSES },
    "GET /stet/outlook": {
      failing_schedules: [REPORT],
      stalls: [{ ...STALL, held_by: "inv_1", message: "held by inv_1 (is paused)" }],
      changes: [{ at: since, text: "New code" }],
    },
    "GET /stet/known-causes": { known_causes: [{ fingerprint: "ef78" }] },
    "PUT /stet/known-causes/": {},
    "DELETE /stet/known-causes/": NO_BODY,
  });
  return admin.run(words);
}

const changes = () => admin.asked.filter(({ line }) => !line.startsWith("GET"));

test("the list has causes, stalls, failing schedules, notes and changes", async () => {
  const { printed } = await run("causes list");

  expect(printed).toMatch(/ab12 +failing +300 +Payments\/refund +growing/);
  expect(printed).toMatch(/9f +stalled +6 +Payments\/refund .* held by inv_1 \(is paused\)/);
  expect(printed).toMatch(/cd56 +failing +3 +schedule report/);
  expect(printed).toContain("(known: cards)");
  expect(printed).toContain("New code");
});

test.each([
  ["mark cd note --for 2h", "PUT /stet/known-causes/cd56", { note: "note", for: "2h" }],
  ["unmark ef", "DELETE /stet/known-causes/ef78", undefined],
])("causes %s", async (words, line, body) => {
  await run(`causes ${words}`);

  expect(changes()).toMatchObject([{ line, body }]);
});

test.each(["mark ab note", "mark zz note", "unmark ab12"])(
  "causes %s names no single cause, and changes nothing",
  async (words) => {
    const { exitCode } = await run(`causes ${words}`);

    expect([exitCode === 0, changes()]).toEqual([false, []]);
  },
);

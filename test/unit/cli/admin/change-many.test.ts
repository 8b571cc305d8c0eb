// Commands that change more invocations than they list: the server does it.
import { afterEach, expect, test } from "vitest";
import { filtersOfTarget } from "#cli/admin/invocations/invocation-filter";
import { type Answers, type FakeAdmin, startAdmin } from "./fake-admin.ts";

let admin: FakeAdmin | undefined;
afterEach(() => admin?.close());

const MANY = 1_234;
const EXAMPLE = { id: "inv_1", service: "Shop", key: null, handler: "sell" };
const OPERATION = {
  id: "op_1_ab",
  verb: "cancel",
  state: "running",
  problem: null,
  per_second: 200,
  matching: MANY,
  tried: 200,
  changed: 200,
  refusals: [],
  failed_show: null,
  created_at: "2026-12-22T08:00:00.000Z",
  started_at: "2026-12-22T08:00:00.000Z",
  ended_at: null,
};
const DONE = { ...OPERATION, state: "done", tried: MANY, changed: MANY, ended_at: "2026-12-22" };

type Body = Readonly<Record<string, unknown>>;

/** A server on which `found` invocations match, of words that `matches` accepts. */
async function serve(answers: Answers = {}, matches = (_show: string) => true) {
  const usual: Answers = {
    "SELECT id, target, scope FROM": (body: { readonly query: string }) => {
      const limit = Number(/LIMIT (\d+)$/.exec(body.query)?.[1]);
      const rows = Array.from({ length: Math.min(limit, MANY) }, (_, i) => ({ id: `inv_${i}` }));
      return rows;
    },
    "GET /stet/invocations": { indexing: null, invocations: [], next_page: null },
    "GET /stet/operations/": DONE,
    "POST /stet/operations": (body: Body) => {
      if (body["dry_run"] !== true) return OPERATION;
      const isThere = matches(String(body["show"]));
      return { matching: isThere ? MANY : 0, refusals: [], examples: [EXAMPLE] };
    },
    PATCH: {},
  };
  // The first one that fits is taken.
  admin = await startAdmin({ ...answers, ...usual, ...answers });
  const { asked } = admin;
  const operations = () =>
    asked.filter(({ line }) => line === "POST /stet/operations").map(({ body }) => body as Body);
  return { ...admin, begun: () => operations().filter((body) => body["dry_run"] !== true) };
}

test("all are changed by one operation, after its dry run", async () => {
  const { run, begun, asked } = await serve();

  const unasked = await run("invocations cancel Shop");
  const foreseen = await run("invocations cancel Shop --dry-run --json");
  expect(begun()).toEqual([]);
  const done = await run("invocations cancel Shop -y --per-second 1000");

  expect([unasked.exitCode, foreseen.exitCode, done.exitCode]).toEqual([3, 0, 0]);
  expect(JSON.parse(foreseen.printed)).toMatchObject({ matching: MANY, dry_run: true });
  expect(begun()).toMatchObject([
    { verb: "cancel", show: "service:Shop unfinished", per_second: 1_000 },
  ]);
  expect(done.printed).toContain(`Cancelled ${MANY} invocations`);
  expect(asked.some(({ line }) => line.startsWith("PATCH"))).toBe(false);
});

test.each([
  ["cancel", 0],
  ["resume", 1],
])("%s ends with %i when some have ended by themselves", async (verb, exitCode) => {
  const refusals = [{ code: "INVOCATION_ALREADY_COMPLETED", reason: "it has ended", count: 1 }];
  const { run } = await serve({ "GET /stet/operations/": { ...DONE, refusals } });

  expect(await run(`invocations ${verb} Shop -y`)).toMatchObject({ exitCode });
});

test("a limit holds", async () => {
  const { run, begun, asked } = await serve();

  const { printed, noted } = await run("invocations kill Shop --limit 3 -y");

  expect(printed).toContain("Killed 3 invocations");
  expect(noted).toContain("there may be more");
  expect([begun(), asked.filter(({ line }) => line.startsWith("PATCH")).length]).toEqual([[], 3]);
});

test("Ctrl-C leaves the operation alone, and says how to see and stop it", async () => {
  const { interrupt } = await serve({ "GET /stet/operations/": OPERATION });

  const { exitCode, noted } = await interrupt("invocations purge Shop -y");

  expect(exitCode).toBe(7);
  expect(noted).toContain("The operation continues on the server: 200 of 1234");
  expect(noted).toContain("stet invocations operations follow op_1_ab`");
  expect(noted).toContain("stet invocations operations stop op_1_ab`");
});

test("filter words find what lists find with them", async () => {
  const { run, asked } = await serve({
    "GET /stet/invocations?show": { invocations: [EXAMPLE], next_page: null },
  });

  const { printed } = await run("inv resume failing service:Shop -y");
  const one = await run("inv resume failed -y");

  expect([printed, one.printed].every((text) => text.includes("Resumed 1 invocation"))).toBe(true);
  const urls = asked.map(({ line }) => new URL(line.split(" ")[1] ?? "", "http://a").searchParams);
  const shown = urls.map((each) => each.get("show")).filter((show) => show !== null);
  const begun = "paused,queued,running,failing,waiting -waits:lock";
  expect(shown).toEqual([`failing service:Shop ${begun}`, `failed ${begun}`]);
});

test("an argument that means two things changes neither", async () => {
  const { run, begun } = await serve();

  const { exitCode, noted } = await run("invocations cancel Desk/a/b -y");

  expect([exitCode, begun()]).toEqual([2, []]);
  expect(noted).toContain("service:Desk key:a handler:b unfinished; service:Desk key:a/b");
});

test("of two meanings, the one counts that finds something", async () => {
  const { run, begun } = await serve({}, (show) => show.includes("key:a "));

  await run("invocations cancel Desk/a -y");

  expect(begun()).toMatchObject([{ show: "service:Desk key:a unfinished" }]);
});

test.each([
  ["inv_1abc", ["id:inv_1abc"]],
  ["Shop", ["service:Shop"]],
  ["Shop/sell", ["service:Shop handler:sell -key:*", "service:Shop key:sell"]],
  ["Desk/a b/c", ['service:Desk key:"a b" handler:c', 'service:Desk key:"a b/c"']],
])("%s as filter words", (query, words) => {
  expect(filtersOfTarget(query)).toEqual(words);
});

test("before the question, they are counted by cause, and the rest by state", async () => {
  const refused = { service: "Shop", handler: "sell", key: null, step: "pay", message: "refused" };
  const causes = [
    { ...refused, state: "failing", show: "error:refused" },
    { ...refused, state: "failing", show: "error:elsewhere" },
  ];
  const counts = { failing: 1_000, waiting: 234, "error%3Arefused": 900, "error%3Aelsewhere": 0 };
  const lists = Object.entries(counts).map(([words, count]) => [
    `GET /stet/invocations?show=service%3AShop+unfinished+${words}&`,
    { count },
  ]);
  const { run } = await serve({
    "GET /stet/summary": { indexing: null, counts: { failing: 5_000, waiting: 234 }, causes },
    ...Object.fromEntries(lists),
  });

  const { printed } = await run("invocations cancel Shop --dry-run");

  expect(printed.split("\n").slice(-4)).toEqual([
    "COUNT  STATUS   TARGET     CAUSE",
    "  900  failing  Shop/sell  pay: refused",
    "  234  waiting  -          -",
    "  100  failing  -          -",
  ]);
});

test.each([
  ["pause Shop --yes", "", false],
  ["pause Shop --yes --limit 2000", "", false],
  ["pause Shop", "true", false],
  ["pause Shop --yes --dry-run", "", true],
  ["pause Shop --limit 2000", "", true],
])("invocations %s with CI=%s waits for counts by cause: %s", async (words, ci, isCounted) => {
  const summary = { indexing: null, counts: {}, causes: [] };
  const { run, asked, url } = await serve({ "GET /stet/summary": summary });

  await run(`invocations ${words}`, { RESTATE_ADMIN_URL: url, CI: ci });

  expect(asked.some(({ line }) => line === "GET /stet/summary")).toBe(isCounted);
});

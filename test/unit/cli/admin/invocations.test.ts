// What commands ask the admin API for, what people and scripts see, and how the process ends.
import { afterEach, expect, test } from "vitest";
import { sqlConditionOfTarget } from "#cli/admin/invocations/invocation-filter";
import { ATTEMPT_CODES } from "#core/errors/index";
import { type Answers, type FakeAdmin, Refusal, startAdmin } from "./fake-admin.ts";

let admin: FakeAdmin | undefined;
afterEach(() => admin?.close());

async function serve(answers: Answers): Promise<FakeAdmin> {
  admin = await startAdmin(answers);
  return admin;
}

const ROW = {
  target_service_name: "Account",
  target_handler_name: "add",
  target_service_ty: "virtual_object",
  created_at: "2026-12-22T08:00:00.000Z",
};
const SELECTED = "SELECT id, target, target_service_name";

test("the list says what each invocation does in the words of the console", async () => {
  const row = { ...ROW, target: "Account/a/add", target_service_key: "a" };
  const { run, asked } = await serve({
    [SELECTED]: [
      { ...row, id: "inv_1", status: "pending" },
      { ...row, id: "inv_2", status: "suspended" },
      { ...row, id: "inv_3", status: "running" },
    ],
    "SELECT service_name, service_key": [
      { service_name: "Account", service_key: "a", invocation_id: "inv_2" },
    ],
    "SELECT id, target, status": [{ id: "inv_2", target: "Account/a/hold", status: "suspended" }],
    "GET /stet/invocations?": {
      indexing: null,
      invocations: [
        { id: "inv_1", sentence: "1st in line behind hold, which sleeps for another 3 s." },
        { id: "inv_2", sentence: "Its deployment was removed: start it. Waiting." },
      ],
    },
  });

  const { printed, exitCode } = await run("invocations list --json");

  expect(exitCode).toBe(0);
  const { invocations } = JSON.parse(printed) as { invocations: { reason: string }[] };
  expect(invocations.map(({ reason }) => reason)).toEqual([
    "1st in line behind hold, which sleeps for another 3 s: inv_2",
    "Its deployment was removed: start it. Waiting.",
    "",
  ]);
  const question = asked.find(({ line }) => line.startsWith("GET"))?.line;
  expect(question).toBe("GET /stet/invocations?show=id%3Ainv_1%2Cinv_2%2Cinv_3&limit=100");
});

test("a single invocation is described without the index of all", async () => {
  const { run } = await serve({
    [SELECTED]: [{ ...ROW, id: "inv_1", target: "Account/a/add", status: "suspended" }],
    "SELECT id, index": [],
    "GET /stet/invocations/inv_1": {
      state: "waiting",
      sentence: [{ text: "Waiting" }, { text: " for a timer." }],
    },
  });

  const { printed } = await run("invocations describe inv_1");
  const { printed: json } = await run("invocations describe inv_1 --json");

  expect(printed).toContain("Account/a/add is waiting. Waiting for a timer.");
  expect(JSON.parse(json)).toMatchObject({ status: "suspended", state: "waiting" });
});

test("of a target, the newest invocation is described", async () => {
  const { run, asked } = await serve({
    [SELECTED]: [{ ...ROW, id: "inv_1", target: "Account/a/add", status: "suspended" }],
    "SELECT id, index": [],
    "GET /stet/invocations/inv_1": { sentence: [{ text: "Waiting." }] },
  });

  const { printed } = await run("invocations describe Account/a");

  expect(printed).toContain("Account/a/add is");
  const queries = asked.map(({ body }) => (body as { query?: string } | undefined)?.query);
  expect(queries[0]).toMatch(/target_service_key = 'a'.* ORDER BY created_at DESC LIMIT 1$/);
  expect(queries.find((query) => query?.startsWith("SELECT id, index"))).toContain("'inv_1'");
});

test("a failure comes with what to do, unless it is the handler's own", async () => {
  const failing = { ...ROW, id: "inv_1", target: "Order/place", status: "backing-off" };
  const reply = { sentence: [{ text: "Failing" }] };
  const describe = async (last_failure_error_code: string) => {
    const { run } = await serve({
      [SELECTED]: [{ ...failing, last_failure: "[570] other steps", last_failure_error_code }],
      "SELECT id, index": [],
      "GET /stet/invocations/inv_1": reply,
    });
    return (await run("invocations describe inv_1")).printed;
  };

  expect(await describe("RT0016")).toContain(`(RT0016): ${ATTEMPT_CODES.RT0016.advice}.`);
  expect(await describe("RT0007")).not.toContain("What to do");
});

test("a list says what to do about what fails now, not about what has recovered", async () => {
  const row = { ...ROW, target: "Order/place", last_failure_error_code: "RT0016" };
  const list = async (status: string) => {
    const { run } = await serve({
      [SELECTED]: [{ ...row, id: "inv_1", status }],
      "GET /stet/invocations?": { indexing: null, invocations: [] },
    });
    return (await run("invocations list")).noted;
  };

  expect(await list("backing-off")).toContain("What to do (RT0016)");
  expect(await list("running")).not.toContain("What to do");
});

test("targets are found as lists print them", async () => {
  const nothing = { invocations: [], indexing: null, next_page: null, count: 0 };
  const place = { service: "Account", key: "a", handler: "add", created_at: ROW.created_at };
  const found = { id: "inv_1", state: "running", sentence: "", ...place };
  const { run } = await serve({
    "GET /stet/invocations?show=service%3AAccount+key%3Aa": { ...nothing, invocations: [found] },
    "GET /stet/invocations?": nothing,
  });

  expect((await run("invocations list Account/a")).printed).toContain("inv_1");
  const other = await run("invocations list Account/b");
  expect(other.noted).toContain("--all also shows those that have ended");
});

test("flags become one condition; what has ended is left out unless asked for", async () => {
  const { run, asked } = await serve({ SELECT: [] });

  await run("invocations list --service A,B --key k'1");
  await run("invocations list --all");
  await run("invocations list --completion-result failure");

  const conditions = asked.map(({ body }) => {
    return /WHERE (.*) ORDER/.exec((body as { query: string }).query)?.[1];
  });
  const names = "target_service_name IN ('A', 'B') AND target_service_key = 'k''1'";
  expect(conditions).toEqual([
    `${names} AND status <> 'completed'`,
    undefined,
    "status = 'completed' AND completion_result = 'failure'",
  ]);
});

test("filter words are those of the console, and go with flags", async () => {
  const reply = (id: string, next_page: string | null) => {
    const place = { service: "A", key: null, handler: "h", created_at: ROW.created_at };
    return {
      invocations: [{ id, state: "failing", sentence: "try 3 failed", ...place }],
      indexing: null,
      next_page,
    };
  };
  const { run, asked } = await serve({
    "GET /stet/invocations?show=unfinished": reply("inv_1", null),
    "GET /stet/invocations?show=key%3Aa": reply("inv_2", "p"),
  });

  const one = await run("invocations list key:a -handler:h -failed --service A,B --limit 2");
  const other = await run("invocations list unfinished --json");

  expect(one.printed).toMatch(/inv_2 +A\/h +failing +\S+ .*try 3 failed/);
  const urls = asked.map(({ line }) => new URL(line.slice(4), "http://a").searchParams);
  expect(urls[0]?.get("show")).toBe("key:a -handler:h -failed service:A,B");
  expect(urls.slice(0, 2).map((each) => [each.get("after"), each.get("limit")])).toEqual([
    [null, "2"],
    ["p", "1"],
  ]);
  expect(JSON.parse(other.printed)).toMatchObject({ has_more: false });
});

test("statuses may be words of the console as well as those of SQL", async () => {
  const { run, asked } = await serve({
    "GET /stet/invocations?": { invocations: [], indexing: null, next_page: null },
    SELECT: [],
  });

  await run("invocations list --status failing,suspended");
  await run("invocations list --status suspended");

  expect(asked[0]?.line).toContain("show=state%3Afailing%2Csuspended&");
  expect(asked[1]?.body).toMatchObject({ query: expect.stringContaining("status = 'suspended'") });
});

test("no other flag drops --status", async () => {
  const { run, asked } = await serve({
    "GET /stet/invocations?": { invocations: [], indexing: null, next_page: null },
    SELECT: [],
  });

  await run("invocations list --all --status suspended");
  await run("invocations list --status killed --completion-result failure");

  expect
    .soft(asked[0]?.body)
    .toMatchObject({ query: expect.stringContaining("WHERE status = 'suspended' ORDER") });
  expect(new URLSearchParams(asked[1]?.line.split("?")[1]).get("show")).toBe(
    "state:killed state:failed,cancelled,killed",
  );
});

test("calls of a service are counted by what they do in the words of the console", async () => {
  const counted = { service: "Account", handler: "add", since: ROW.created_at, oldest: "inv_1" };
  const service = { name: "Account", ty: "VirtualObject", handlers: [{ name: "add" }] };
  const { run } = await serve({
    "GET /services": { services: [service] },
    "SELECT target_service_name AS service, target_handler_name": [
      { ...counted, status: "pending", count: 2 },
      { ...counted, status: "ready", count: 3 },
      { ...counted, status: "backing-off", count: 7 },
    ],
    SELECT: [],
  });

  const { printed } = await run("services status");

  expect(printed).toMatch(/QUEUED +SCHEDULED +RUNNING +FAILING +WAITING +PAUSED/);
  expect(printed).toMatch(/Account\/add .* 5 +- +- +7 /);
});

test("a call that SQL calls running is counted as waiting if the console says so", async () => {
  const named = { service: "Account", handler: "add" };
  const service = { name: "Account", ty: "VirtualObject", handlers: [{ name: "add" }] };
  const { run } = await serve({
    "GET /services": { services: [service] },
    "GET /stet/summary": { handlers: [{ ...named, counts: { waiting: 4 } }] },
    "SELECT target_service_name AS service, target_handler_name": [
      { ...named, status: "running", count: 4, since: ROW.created_at },
    ],
    SELECT: [],
  });

  expect((await run("services status")).printed).toMatch(/Account\/add [a-z ]+(?:- +){4}4 /);
});

test("an unknown word or status is refused before anybody is asked", async () => {
  const { run, asked } = await serve({});

  expect(await run("invocations list bogus:x")).toMatchObject({ exitCode: 2 });
  expect(await run("invocations list --status bogus")).toMatchObject({ exitCode: 2 });
  expect(asked).toEqual([]);
});

test.each([
  ["inv_1abc", "id = 'inv_1abc'"],
  ["O'Hara", "target_service_name = 'O''Hara'"],
  ["Account/a/b/add", "(target_service_key = 'a/b' AND target_handler_name = 'add')"],
  ["Account/a", "(target_service_ty = 'service' AND target_handler_name = 'a')"],
])("%s speaks of %s", (query, condition) => {
  expect(sqlConditionOfTarget(query)).toContain(condition);
});

const FOUND = {
  "SELECT id, target, scope FROM sys_invocation_status": [{ id: "inv_1", target: "A/h" }],
};

test("nothing is cancelled before somebody agreed", async () => {
  const { run, asked } = await serve({ ...FOUND, "PATCH /invocations/inv_1/cancel": {} });

  const unasked = await run("invocations cancel A");
  const tried = await run("invocations cancel A --dry-run --json");
  const before = asked.filter(({ line }) => line.startsWith("PATCH")).length;
  const agreed = await run("-y invocations cancel A");

  expect(before).toBe(0);
  expect([unasked.exitCode, tried.exitCode, agreed.exitCode]).toEqual([3, 0, 0]);
  expect(JSON.parse(tried.printed)).toMatchObject({
    dry_run: true,
    invocations: [{ id: "inv_1" }],
  });
  expect(asked.at(-1)?.line).toBe("PATCH /invocations/inv_1/cancel");
  expect(agreed.printed).toContain("Cancelled 1 invocation");
});

test("what the server refuses is told for each invocation, and the command fails", async () => {
  const { run } = await serve({ ...FOUND, PATCH: new Refusal(409, "it has ended") });

  const { exitCode, noted } = await run("invocations kill A -y");

  expect(exitCode).toBe(1);
  expect(noted).toContain("inv_1: it has ended");
});

test.each([
  [404, 4],
  [401, 6],
  [503, 8],
  [409, 1],
])("status %i ends a command with %i", async (status, exitCode) => {
  const { run } = await serve({ GET: new Refusal(status, "no") });

  expect(await run("services describe A")).toMatchObject({ exitCode });
});

test("a server that closes the connection is no server: 5", async () => {
  const { run, close } = await serve({});
  close();

  const { exitCode, noted } = await run("services list --json");

  expect(exitCode).toBe(5);
  expect(JSON.parse(noted)).toMatchObject({ error: { code: "NODE_UNREACHABLE" } });
});

test("--sort gives the list its order, and a word like sort=journal points to it", async () => {
  const page = { indexing: null, invocations: [], next_page: null };
  const { run, asked } = await serve({ "GET /stet/invocations?": page });

  const sorted = await run("invocations list --sort journal");
  const searched = await run("invocations list sort=journal");

  expect([sorted.exitCode, asked[0]?.line]).toEqual([0, expect.stringContaining("sort=journal")]);
  expect(searched.noted).toContain("--sort journal");
});

test("only a list that is sorted by journal shows the journals' sizes", async () => {
  const found = { id: "inv_1", service: "Job", handler: "run", key: null, state: "running" };
  const sizes = { journal_length: 12, journal_bytes: 2048, created_at: ROW.created_at };
  const page = { indexing: null, invocations: [{ ...found, ...sizes }], next_page: null };
  const { run } = await serve({ "GET /stet/invocations?": page });

  const sorted = await run("invocations list --sort journal");
  const newest = await run("invocations list --sort newest");

  expect(sorted.printed).toMatch(/JOURNAL +WHY.*12 entries, 2/s);
  expect(newest.printed).toMatch(/CREATED +WHY/);
});

// Deploys in place that remove or rename a scheduled job, which comes due meanwhile.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { TestServer } from "#libraries/testing/index";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

const HOURLY = { every: "1h" };
const calls: string[] = [];
const served = new Map<string, ReturnType<typeof restate.createEndpointHandler>>();
const endpoint = createServer((request, response) =>
  served.get(request.url.split("/")[1] ?? "")?.(request, response),
);
const idle = restate.service({ name: "Idle", handlers: { ping: async () => 0 } });
let server: TestServer;

type Jobs = Readonly<Record<string, object>>;

beforeAll(async () => {
  await once(endpoint.listen(0, "127.0.0.1"), "listening");
  server = await TestServer.start({ services: [idle], logger: () => undefined });
  server.time.stop();
  // Each test begins at about half past, far from a due time.
  await server.time.advance({ minutes: 90 - server.time.now().getUTCMinutes() });
});
beforeEach(async () => {
  await register({});
  calls.length = 0;
});
afterAll(async () => {
  await server.stop();
  endpoint.close();
});

const stet = (words: string) => runCommand(`${words} --yes --admin ${server.adminAPIBaseUrl()}`);
const urlOf = (path: string) =>
  `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}/${path}`;
const inMinutes = (count: number) =>
  new Date(server.time.now().getTime() + count * 60_000).toISOString();
const passAnHour = () => server.time.advance({ hours: 1 });

/** Serves a service with a scheduled job for each name. */
function serve(path: string, jobs: Jobs): string {
  const services = Object.entries(jobs).map(([name, schedule]) => {
    const metadata = { "stet.schedule": JSON.stringify(schedule) };
    const job = restate.handlers.handler({ metadata }, async (context: restate.Context) => {
      if (name === "Slow") await context.sleep({ hours: 1 });
      calls.push(name);
    });
    return restate.service({ name, handlers: { job } });
  });
  const options = { services: [idle, ...services], logger: () => undefined };
  served.set(path, restate.createEndpointHandler(options));
  return urlOf(path);
}

async function register(jobs: Jobs, flags = "--force", path = "app"): Promise<void> {
  const outcome = await stet(`deployments register ${serve(path, jobs)} --apply-rules ${flags}`);
  expect(outcome).toMatchObject({ exitCode: 0 });
  await server.time.advance({ seconds: 1 });
}

const drain = (jobs: Jobs, flags = "") =>
  stet(`schedules drain --deployment ${serve("next", jobs)} --replaces ${urlOf("app")} ${flags}`);

test.for<[string, Jobs, string[]]>([
  ["a removed job does not run", {}, []],
  ["a renamed job runs once", { New: HOURLY }, ["New"]],
  ["a moved schedule runs once", { New: { cron: "0 * * * *", name: "Old.job" } }, ["New"]],
  ["a new job with other times does not run", { New: { every: "1h", offset: "1m" } }, []],
])("%s for a time during the deploy", async ([, next, expected]) => {
  await register({ Old: HOURLY });
  await passAnHour();

  expect(await drain(next)).toMatchObject({ exitCode: 0, noted: "" });
  serve("app", next);
  await passAnHour();
  await register(next, "--force --require-replay");

  expect(calls).toEqual(["Old", ...expected]);
});

test("a moved schedule does not run for a new time before its drain", async () => {
  const next = { New: { every: "1h", offset: "10m", name: "Old.job" } };
  await register({ Old: HOURLY });
  await passAnHour();

  await drain(next);
  await register(next);

  expect(calls).toEqual(["Old"]);
});

test("a job whose future start the deploy drops runs for no time before its drain", async () => {
  const next = { New: { ...HOURLY, catch_up: "all" } };
  await register({ Old: { ...HOURLY, start: inMinutes(3_000) } });
  await server.time.advance({ hours: 3 });
  await drain(next);
  await passAnHour();

  await register(next);

  expect(calls).toEqual(["New"]);
});

test("a renamed job with explicit times runs for those in the deploy, and no earlier one", async () => {
  const times = { at: [inMinutes(5), inMinutes(70), inMinutes(300)], catch_up: "all" };
  await register({ Old: times });
  await passAnHour();
  await drain({ New: times });
  await passAnHour();

  await register({ New: times });

  expect(calls).toEqual(["Old", "New"]);
});

test.each([
  ["another job", "Mail", "Renamed"],
  ["the same job", "Slow", "Slow"],
])("an explicit time is made up if the drain has waited for %s", async (_, before, after) => {
  const slow = { at: [inMinutes(5), inMinutes(3_000)] };
  const due = before === "Slow" ? [...slow.at, inMinutes(63)] : [inMinutes(63)];
  const times = { at: due, catch_up: "all", overlap: "allow" };
  await register({ Slow: slow, [before]: times });
  await server.time.advance({ minutes: 62 });
  await drain({}, "--wait 1s");
  await server.time.advance({ minutes: 4 });

  await register({ [after]: times });
  await server.time.advance({ hours: 2 });

  expect(calls).toEqual(["Slow", after]);
});

test("a drain loses no explicit time that jitter has held back", async () => {
  const at = [10, 20, 30, 40, 110].map(inMinutes);
  const times = { at, jitter: "45m", catch_up: "all", overlap: "allow" };
  // Jitter depends on the name, and holds back two times in about one of eight schedules.
  const jobs = Object.fromEntries(Array.from({ length: 40 }, (_, index) => [`Job${index}`, times]));
  await register(jobs);
  await server.time.advance({ minutes: 42 });
  await drain({}, "--wait 1s");
  await passAnHour();

  await register(jobs);
  await server.time.advance({ hours: 2 });

  expect(calls).toHaveLength(40 * at.length);
});

test.each([
  ["a year to come", () => ({ cron: "0 0 0 1 1 * 2090" })],
  ["1,000 times", () => ({ at: Array.from({ length: 1_000 }, (_, at) => inMinutes(60 + at)) })],
])("a schedule with %s is drained before its first call", async (_, times) => {
  await register({ Old: times() });

  expect(await drain({})).toMatchObject({ exitCode: 0 });
  await server.time.advance({ hours: 2 });

  expect(calls).toEqual([]);
});

test("the old code makes up the time after a deploy that was given up", async () => {
  await register({ Old: HOURLY });
  await drain({});
  await passAnHour();
  await drain({});
  expect(calls).toEqual([]);

  await register({ Old: HOURLY }, "");

  expect(calls).toEqual(["Old"]);
});

test("the times after an operator's end are not made up", async () => {
  await register({ Old: HOURLY });
  await stet(`schedules change Old.job --end ${server.time.now().toISOString()}`);
  await passAnHour();

  await register({ Old: HOURLY });

  expect(calls).toEqual([]);
});

test.each(["", "yes", "2027-02-30T00:00:00Z"])(
  "a drain's header of %j is refused",
  async (time) => {
    const headers = { "X-Drained-For-Deploy": time };
    const answer = await fetch(`${server.adminAPIBaseUrl()}/stet/schedules`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ name: "by-hand", call: "Idle/ping", ...HOURLY, headers }),
    });

    expect(answer.status).toBe(400);
    expect(await answer.text()).toContain("is no time; stet schedules drain sets it");
  },
);

test("a drain fails while a call runs, and names it", async () => {
  await register({ Slow: HOURLY });
  await passAnHour();

  const early = await drain({}, "--wait 1s");
  await passAnHour();

  expect(early).toMatchObject({ exitCode: 1, noted: expect.stringMatching(/waiting for inv_/) });
  expect([(await drain({})).exitCode, calls]).toEqual([0, ["Slow"]]);
});

test("schedules that are paused or begin later are drained too", async () => {
  const later = "2100-01-01T00:00";
  await register({ A: HOURLY, B: { ...HOURLY, start: later }, C: { at: [later] } });
  await stet("schedules pause A.job");

  const { printed } = await drain({}, "--json");

  expect(JSON.parse(printed)).toEqual({ schedules: ["A.job", "B.job", "C.job"] });
});

test("jobs that stay or have moved to another app go on, also after a dry run", async () => {
  await register({ Kept: HOURLY, Moved: HOURLY });
  await register({ Moved: HOURLY }, "", "other");

  await drain({}, "--dry-run");
  await drain({ Kept: HOURLY });
  await passAnHour();

  expect(calls.sort()).toEqual(["Kept", "Moved"]);
});

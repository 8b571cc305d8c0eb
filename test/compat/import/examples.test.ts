// First programs move from the original to Stet, and go on as if they had stayed. Servers,
// handlers and the command have their default settings. The tests continue each other.
import { afterAll, beforeAll, expect, test } from "vitest";
import { ask, type Server, sql } from "./customers.ts";
import { DAY_MS, REMINDER_MS } from "./examples.ts";
import { expectEnd, Servers } from "./servers.ts";

const servers = new Servers();
const { effects } = servers;
let delayed: unknown[];
let nextRun: unknown;
let soon: { dueMs: number };

beforeAll(() => servers.start());
afterAll(() => servers.close());

/** The calls that wait for their time, with the days between their creation and that time. */
async function delayedOn(server: Server) {
  const rows: Record<"id" | "target" | "created_at" | "scheduled_start_at", string>[] = await sql(
    server,
    "SELECT * FROM sys_invocation WHERE status = 'scheduled' ORDER BY scheduled_start_at",
  );
  return rows.map(({ id, target, created_at, scheduled_start_at }) => {
    const dueMs = Date.parse(scheduled_start_at);
    return { id, target, dueMs, days: Math.round((dueMs - Date.parse(created_at)) / DAY_MS) };
  });
}

test("the examples run on the original", async () => {
  const { source } = servers;
  const { ingress } = source;
  await ask("POST", `${ingress}/Jobs/echo/send?delay=1d`, "tomorrow");
  await ask("POST", `${ingress}/Jobs/echo/send?delay=30d`, "next month");
  await ask("POST", `${ingress}/Chat/ada/say/send?delay=365d`, "next year");
  await ask("POST", `${ingress}/Cron/june/create`, 160 * DAY_MS);
  await ask("POST", `${ingress}/Subscription/ada/charge`);
  await ask("POST", `${ingress}/Signup/ada/run/send`);
  await ask("POST", `${ingress}/Jobs/publish/send`);

  await expect
    .poll(() => delayedOn(source))
    .toMatchObject([1, 30, 30, 160, 365].map((days) => ({ days })));
  await expect.poll(() => effects.timesOf("upload")).toHaveLength(1);
  const waiting = `SELECT id FROM sys_invocation WHERE target = 'Jobs/publish'
    AND (status = 'suspended' OR last_awaiting_on_future_json IS NOT NULL)`;
  await expect.poll(() => sql(source, waiting)).toHaveLength(1);
  delayed = await delayedOn(source);
  nextRun = await ask("POST", `${ingress}/Cron/june/next`);
});

test("a dry run names the attempt that is in a step", async () => {
  const output = await expectEnd(servers.import("--dry-run"), 0);

  expect(output).toMatch(/up to 15m .*inv_\w+ \(Jobs\/upload\) is in the step "upload the file"/);
  expect(output).not.toContain("Jobs/publish");
});

test("the import names that attempt, waits for it, and cuts off the workflow that waits", async () => {
  const { source, target } = servers;
  await ask("POST", `${source.ingress}/Cron/soon/create`, 10_000);
  soon = await ask("POST", `${source.ingress}/Cron/soon/next`);
  const command = servers.import("--yes", "--json");
  await command.whenSaid('(Jobs/upload) is in the step "upload the file"');
  effects.upload.resolve();
  await expectEnd(command, 0);

  expect(JSON.parse(command.results)).toMatchObject({ interrupted: [], sampled: [] });
  const timers = `SELECT id, index, raw FROM sys_journal WHERE entry_type = 'Command: Sleep'
    ORDER BY index`;
  expect(await sql(target, timers)).toEqual(await sql(source, timers));
});

test("after the release, cron job and workflow go on, and neither is early", async () => {
  const { ingress } = servers.target;
  const { length } = effects.timesOf("remind ada");
  await expectEnd(servers.stet("cluster", "release", "--yes"), 0);

  await expect.poll(() => effects.timesOf("remind ada").length).toBeGreaterThan(length);
  await ask("POST", `${ingress}/Signup/ada/verify`);
  expect(await ask("GET", `${ingress}/restate/workflow/Signup/ada/attach`)).toBe("welcome");
  await expect.poll(() => delayedOn(servers.target)).toHaveLength(delayed.length + 1);
  const reminders = effects.timesOf("remind ada");
  const early = reminders.filter((ms, at) => ms < (reminders[at - 1] ?? 0) + REMINDER_MS);
  expect(early).toEqual([]);
  expect(effects.timesOf("cron soon")[0]).toBeGreaterThanOrEqual(soon.dueMs);
});

test("delayed calls keep their times, and nothing has run twice", async () => {
  const { target } = servers;
  const again = { target: "Cron/soon/execute", days: 365 };

  expect(await delayedOn(target)).toEqual([...delayed, expect.objectContaining(again)]);
  expect(await ask("POST", `${target.ingress}/Cron/june/next`)).toEqual(nextRun);
  const names = effects.all.map(({ name }) => name).filter((name) => name !== "remind ada");
  expect(names.sort()).toEqual(["charge ada", "cron soon", "publish", "upload"]);
});

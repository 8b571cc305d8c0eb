// A step begins only when it is awaited, so a handler that forgets that has to hear of it.
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import * as stet from "#libraries/handlers/index";
import { connect } from "#libraries/page/index";
import { TestServer } from "#libraries/testing/index";

type Context = stet.Context<string | undefined>;

const USERS = ["ann", "bob"];
const mail = (context: Context, user: string) => context.step(`mail ${user}`, () => user);
const never = () => new Promise(() => undefined);

/** Each user gets a branch, which nobody awaits. */
function forEachUser(branch: (user: string) => Promise<unknown>): void {
  for (const user of USERS) void branch(user);
}

const handlers = {
  forgets: async (context: Context) => void mail(context, "ann"),
  forEach: async (context: Context) => forEachUser(async (user) => await mail(context, user)),
  async goesOn(context: Context) {
    forEachUser(async (user) => {
      await context.step(`charge ${user}`, () => 1);
      await mail(context, user);
    });
    await context.step("finish", () => 1);
  },
  async looksUp(context: Context) {
    forEachUser(async (user) => await sleep(5).then(() => mail(context, user)));
  },
  async refunds(context: Context) {
    void context.step("refund", () => 1);
    throw new stet.TerminalError("no stock");
  },
  asks: async (context: Context) =>
    void context.approval({ title: "Go?", choices: ["yes"], timeout: { days: 1 }, send: () => 1 }),
  streams: async (context: Context) => void context.stream("a").run("write", () => "text"),
  async fails(context: Context) {
    const refuse = () => Promise.reject(new stet.TerminalError("refused"));
    await Promise.all([context.step("a", refuse), mail(context, "ann")]);
  },
  outrunsSleep: (context: Context) => Promise.race([mail(context, "ann"), context.sleep(60_000)]),
  maps: (context: Context) => Promise.all(USERS.map((user) => mail(context, user))),
  suspends: async (context: Context) => {
    const later = mail(context, "ann");
    await context.sleep(1);
    await later;
  },
  timesOut: (context: Context) =>
    context.step("a", never, { timeout: { milliseconds: 1 } }).catch(() => "late"),
};
const mails = stet.service({ name: "Mails", scope: "none", handlers });
const forgets = handlers.forgets;
const inbox = stet.object({ name: "Inbox", scope: "none", handlers: { forgets } });
let server: TestServer;

beforeAll(async () => {
  server = await TestServer.start({ services: [mails, inbox], logger: () => undefined });
});
afterAll(() => server.stop());
afterEach(() => vi.restoreAllMocks());

async function warningsOfTwoCalls(handler: keyof typeof handlers) {
  const warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
  const client = connect({ url: server.baseUrl() }).service<typeof mails>("Mails");
  for (let i = 0; i < 2; i++) await client.call[handler]().catch(() => undefined);
  await sleep(50);
  return warn.mock.calls.flat();
}

const MISTAKES = ["forgets", "forEach", "goesOn", "looksUp", "refunds", "asks", "streams"] as const;
const CORRECT = ["maps", "fails", "outrunsSleep", "suspends", "timesOut"] as const;

test.each(MISTAKES)("%s gets one warning", async (handler) => {
  expect(await warningsOfTwoCalls(handler)).toEqual([
    expect.stringContaining(`Mails/${handler} has ended before all of its steps`),
  ]);
});

test.each(CORRECT)("%s gets none", async (handler) => {
  expect(await warningsOfTwoCalls(handler)).toEqual([]);
});

test("the warning names no key, so that it comes once for all objects", async () => {
  const warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
  const client = connect({ url: server.baseUrl() });

  for (const user of USERS) await client.objects<typeof inbox>("Inbox").get(user).call.forgets();

  expect(warn.mock.calls).toEqual([[expect.stringContaining("Inbox/forgets has ended")]]);
});

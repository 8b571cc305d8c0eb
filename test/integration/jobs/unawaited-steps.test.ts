// A step begins only when it is awaited, so a handler that forgets that has to hear of it.
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import * as stet from "#libraries/handlers/index";
import { connect } from "#libraries/page/index";
import { TestServer } from "#libraries/testing/index";

type Context = stet.Context<string | undefined>;

const USERS = ["ann", "bob"];
const mail = (context: Context, user: string) => context.step(`mail ${user}`, () => user);
const never = () => new Promise(() => undefined);

const handlers = {
  forgets: async (context: Context) => void mail(context, "ann"),
  // biome-ignore lint/nursery/noMisusedPromises: this is the mistake under test
  forEach: async (context: Context) => USERS.forEach(async (user) => await mail(context, user)),
  streams: async (context: Context) => void context.stream("a").run("write", () => "text"),
  maps: (context: Context) => Promise.all(USERS.map((user) => mail(context, user))),
  races: (context: Context) => Promise.race(USERS.map((user) => mail(context, user))),
  suspends: async (context: Context) => {
    const later = mail(context, "ann");
    await context.sleep(1);
    await later;
  },
  timesOut: (context: Context) => context.step("a", never, { timeout: 1 }).catch(() => "late"),
};
const mails = stet.service({ name: "Mails", scope: "none", handlers });
let server: TestServer;

beforeAll(async () => {
  server = await TestServer.start({ services: [mails], logger: () => undefined });
});
afterAll(() => server.stop());
afterEach(() => vi.restoreAllMocks());

async function warningsOfTwoCalls(handler: keyof typeof handlers) {
  const warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
  const client = connect({ url: server.baseUrl() }).service<typeof mails>("Mails");
  await client.call[handler]();
  await client.call[handler]();
  return warn.mock.calls.flat();
}

test.each(["forgets", "forEach", "streams"] as const)("%s gets one warning", async (handler) => {
  expect(await warningsOfTwoCalls(handler)).toEqual([
    expect.stringContaining(`Mails/${handler} has ended before a step began`),
  ]);
});

test.each(["maps", "races", "suspends", "timesOut"] as const)("%s gets none", async (handler) => {
  expect(await warningsOfTwoCalls(handler)).toEqual([]);
});

// The library as projects have it: built, under fake timers, and with other copies of the SDK.
// Needs the built server.
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import type * as Testing from "#libraries/testing/index";

const require = createRequire(import.meta.url);
const { TestServer, everyCrash }: typeof Testing = require("stet/testing");
const logger = (): void => undefined;

function alarmOf(sdk: typeof restate, name = "Alarm") {
  return sdk.object({
    name,
    handlers: {
      ring: async (context: restate.ObjectContext) => {
        await context.sleep({ days: 1 });
        context.set("rung", await context.run("ring", () => true));
      },
      refuse: async (_: restate.ObjectContext, who: string): Promise<void> => {
        throw new sdk.TerminalError(`Not for ${who}`);
      },
    },
  });
}
const alarm = alarmOf(restate);

async function expectToRingAfterADay(server: Testing.TestServer): Promise<void> {
  const rung = async (span: string): Promise<unknown> => {
    await server.time.advance(span);
    return server.stateOf(alarm, "a").get("rung");
  };
  await server.ingress.objectSendClient(alarm, "a").ring();
  expect([await rung("23h"), await rung("1h")]).toEqual([null, true]);
}

afterEach(() => void vi.useRealTimers());

test("calls, time, restarts and crashes work under fake timers", async () => {
  vi.useFakeTimers({ now: 0 });
  {
    await using server = await TestServer.start({ services: [alarm], logger });
    await expect(server.client(alarm, "a").refuse("Ada")).rejects.toThrow("Not for Ada");
    await server.stateOf(alarm, "a").set("other", 1);
    await server.restart();
    await expectToRingAfterADay(server);
    expect(Date.now()).toBe(0);
  }
  await everyCrash({ services: [alarm] }, expectToRingAfterADay);
});

test("a sleep lasts as long when timers and date are faked after the start", async () => {
  await using server = await TestServer.start({ services: [alarm], logger });
  vi.useFakeTimers({ now: 0 });

  await expectToRingAfterADay(server);
});

test("fake timers that would stop the server or the SDK are named at the start", async () => {
  const required = alarmOf(require("@restatedev/restate-sdk"));
  vi.useFakeTimers();

  await expect(TestServer.start({ services: [required] })).rejects.toThrow(
    "fake timers replace setImmediate",
  );
  vi.useRealTimers().useFakeTimers({ toFake: ["queueMicrotask"] });
  await expect(TestServer.start({ services: [alarm] })).rejects.toThrow(
    "fake timers replace queueMicrotask",
  );
});

test("services of other copies of the SDK are served by these, and called with their clients", async () => {
  const project = mkdtempSync(join(tmpdir(), "stet-project-"));
  onTestFinished(() => rmSync(project, { recursive: true }));
  const packages = join(project, "node_modules", "@restatedev");
  const filter = (path: string): boolean => !/\.(map|c?ts)$/.test(path);
  cpSync("node_modules/@restatedev", packages, { recursive: true, filter });
  const imported = alarmOf(require(join(packages, "restate-sdk/dist/index.js")), "Imported");
  const required = alarmOf(require(join(packages, "restate-sdk")), "Required");
  const { rpc } = require(join(packages, "restate-sdk-clients/dist/index.js"));
  const services = [alarm, imported, required];
  await using server = await TestServer.start({ services, logger });

  for (const service of services) {
    await expect(server.client(service, "a").refuse("Ada")).rejects.toThrow("Not for Ada");
  }
  await server.ingress.objectSendClient(imported, "a").ring(rpc.sendOpts({ delay: { days: 1 } }));
  await server.time.advance("47h");
  expect(await server.stateOf(imported, "a").get("rung")).toBeNull();
  await server.time.advance("1h");
  expect(await server.stateOf(imported, "a").get("rung")).toBe(true);
});

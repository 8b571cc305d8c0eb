// What the library does behind its API, beside Sentry and OpenTelemetry. Needs `make mount-apps`.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { build } from "esbuild";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { StetProcess } from "#fixtures/stet-process";
import { TestServer } from "#libraries/testing/index";
import { post } from "./web-app.ts";

const APP = join(import.meta.dirname, "apps/instrumented-app.js");
const FLAGS = ["--enable-source-maps", "--import", join(import.meta.dirname, "apps/instrument.js")];

describe.each(["its sources", "a minified bundle"])("an instrumented app, from %s", (form) => {
  let folder: string;
  let app: StetProcess;
  let server: TestServer;
  let pid: number;
  const call = (handler: string, input?: unknown) =>
    post(`${server.baseUrl()}/Instrumented/${handler}`, input);

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "stet-bundle-"));
    const outfile = form === "its sources" ? APP : join(folder, "app.mjs");
    const options = { bundle: true, minify: true, sourcemap: true, outfile };
    if (outfile !== APP)
      await build({ ...options, entryPoints: [APP], platform: "node", format: "esm" });
    const command = [process.execPath, ...FLAGS, outfile];
    app = new StetProcess([], { command, environment: { STET_DEV: "1" } });
    await app.whenSaid("serves http");
    const [, address = "", id] = /serves (\S+) as (\d+)/.exec(app.output) ?? [];
    pid = Number(id);
    const settings = { STET_DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "1ms" };
    server = await TestServer.start({ deployments: [address], settings });
  });

  afterAll(async () => {
    await server?.stop();
    await app?.end("SIGKILL");
    rmSync(folder, { recursive: true });
  });

  test.each([
    { tracer: "sentry", join: "all" },
    { tracer: "sentry", join: "in turn" },
    { tracer: "otel", join: "all" },
    { tracer: "otel", join: "in turn" },
  ])("notices a swap in spans, and leaves stack traces mapped: %o", async (input) => {
    expect(await call("charge", input)).toEqual({
      receipts: ["ada", "bob"],
      attempt: 3,
      stack: expect.stringMatching(/^Error: here\n.*instrumented-app\.js:\d+/),
    });
  });

  test("hides a branch's early failure from Sentry, and no other rejection", async () => {
    expect(await call("failEarly")).toBe("a branch");

    process.kill(pid, "SIGUSR2");

    await app.whenSaid("Sentry has the app");
    expect(app.output).not.toContain("Sentry has a branch");
  });

  test("checks a date that Zod would coerce", async () => {
    expect(await call("year", "2031-05-01")).toBe(2031);
    await expect(call("year", "room 12")).rejects.toThrow("expected a date");
  });
});

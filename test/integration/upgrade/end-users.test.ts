// Today's node takes over the calls that end users have made on a released one.
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import {
  bearer,
  orderByKey,
  orderByTool,
  type RecordedEndUsers,
  SETTINGS,
} from "../../simulation/stored-data/end-users/record-end-users.ts";
import { serveShop, VISIT_WAIT_MS } from "../../simulation/stored-data/end-users/services.ts";
import { fixtureNames } from "../../simulation/stored-data/fixture.ts";
import { unpackDirectory } from "../../simulation/stored-data/packed-directory.ts";
import { ServerProcess } from "../../simulation/stored-data/server-process.ts";

const FIXTURES = join(import.meta.dirname, "../../simulation/stored-data/fixtures");
const names = fixtureNames().filter((name) => existsSync(join(FIXTURES, name, "users.json.gz")));

describe.each(names)("the end users of %s", (name) => {
  const recorded: RecordedEndUsers = JSON.parse(
    readFileSync(join(FIXTURES, name, "user-facts.json"), "utf8"),
  );
  const directory = mkdtempSync(join(tmpdir(), "stet-users-"));
  const shops = new DisposableStack();
  let server: ServerProcess;

  beforeAll(async () => {
    unpackDirectory(readFileSync(join(FIXTURES, name, "users.json.gz")), directory);
    const start = (afterMs: number) =>
      ServerProcess.start(directory, {
        settings: SETTINGS,
        clockMs: recorded.recordedAtMs + afterMs,
      });
    // The sleep must not end while the deployment has the port of the recording.
    server = await start(0);
    server.adminHeaders = bearer(recorded.adminToken);
    const uri = shops.use(await serveShop()).url;
    await server.manage("PATCH", `deployments/${recorded.deploymentId}`, { uri });
    await server.kill();
    server = await start(VISIT_WAIT_MS);
  });

  afterAll(async () => {
    await server?.kill();
    shops.dispose();
    rmSync(directory, { recursive: true, force: true });
  });

  test("get their first order when they repeat its idempotency key", async () => {
    const repeats = await Promise.all(recorded.users.map((user) => orderByKey(server, user)));

    expect(repeats).toEqual(recorded.users.map(({ byKey }) => byKey));
    expect(new Set(repeats).size).toBe(2);
  });

  test("get their first order when they repeat the tool with another id of their own", async () => {
    const repeats = await Promise.all(
      recorded.users.map((user) => orderByTool(server, user, "second")),
    );

    expect(repeats).toEqual(recorded.users.map(({ byTool }) => byTool));
    expect(repeats).toEqual([expect.stringContaining("inv_"), expect.stringContaining("inv_")]);
  });

  test("reach only their own keys from a call that has slept", async () => {
    const path = `restate/invocation/${recorded.visit}/attach`;

    const answers = await server.get(path, bearer(recorded.users[0]?.token ?? ""));

    expect(answers).toEqual(["entered users/ada/7", 400]);
  });
});

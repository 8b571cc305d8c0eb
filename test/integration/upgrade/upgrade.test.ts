// A node of this build on the data directory that a node of an earlier build left when it was
// killed: nothing that was acknowledged is lost, and everything that was under way goes on.
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import type { Http2Server } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { fixtureNames } from "../../simulation/stored-data/fixture.ts";
import { unpackDirectory } from "../../simulation/stored-data/packed-directory.ts";
import type { DirectoryFacts } from "../../simulation/stored-data/record-directory.ts";
import { ServerProcess } from "../../simulation/stored-data/server-process.ts";
import { serveUpgradeServices } from "../../simulation/stored-data/upgrade-services.ts";

const FIXTURES = fileURLToPath(new URL("../../simulation/stored-data/fixtures", import.meta.url));
const MINUTE_MS = 60_000;

describe.each(fixtureNames())("the data directory of %s", (name) => {
  const directory = mkdtempSync(join(tmpdir(), "stet-upgrade-"));
  const facts: DirectoryFacts = JSON.parse(
    readFileSync(join(FIXTURES, name, "directory-facts.json"), "utf8"),
  );
  let server: ServerProcess;
  let deployment: Http2Server;

  beforeAll(async () => {
    unpackDirectory(readFileSync(join(FIXTURES, name, "directory.json.gz")), directory);
    const serving = await serveUpgradeServices({ isFixed: true });
    deployment = serving.server;
    server = await start(MINUTE_MS);
    for (const id of facts.retrying ?? []) await server.whenStatus(id, "backing-off");
    await server.manage("PATCH", `deployments/${facts.deploymentId}`, { uri: serving.url });
  });

  afterAll(async () => {
    await server?.kill();
    deployment?.close();
    rmSync(directory, { recursive: true, force: true });
  });

  test("keeps what has completed", async () => {
    const again = await server.call("Kept/greet", "somebody else", { "idempotency-key": "once" });

    expect(again).toBe("Hello Ada");
    expect(await server.call("Counter/ada/get")).toBe(8);
  });

  test("goes on with a sleep that is over", async () => {
    expect(await attach(facts.chain)).toBe("Hello first, Hello second");
  });

  test("starts what was delayed", async () => {
    expect(await attach(facts.delayed)).toBe(7);
  });

  test("keeps a key locked until its owner ends, then starts who waits for it", async () => {
    await server.whenStatus(facts.queued, "pending");

    await server.call(`restate/awakeables/${facts.awakeable}/resolve`, 100);

    expect(await attach(facts.holder)).toBe(100);
    expect(await attach(facts.queued)).toBe(110);
  });

  test("resolves a promise that a workflow waits for", async () => {
    await server.call("Signup/ada/confirm", "code");

    expect(await attach(facts.signup)).toBe("ada@example.com confirmed with code");
  });

  test("resumes what was paused, without running recorded steps again", async () => {
    await server.manage("PATCH", `invocations/${facts.paused}/resume`);

    expect(await attach(facts.paused)).toBe("before and after");
  });

  // A single node finishes its upgrade by itself. `stuck-calls.test.ts` has the other stuck calls.
  if (facts.stuck !== undefined) {
    const { deadlocked } = facts.stuck;
    test("ends a deadlock of a permit and a scope", async () => {
      expect(await Promise.all(deadlocked.map(attach))).toEqual(["held", "ran"]);
    });
  }

  if (facts.retrying !== undefined) {
    const { retrying } = facts;
    test("retries the calls that waited for that, without running recorded steps again", async () => {
      // A call that has tried the old address waits for another hour, unless an answer to another
      // call has ended the outage. Then it has completed, and cannot be resumed.
      for (const id of retrying) {
        await server.manage("PATCH", `invocations/${id}/resume`).catch((error: Error) => {
          expect(error.message).toContain("answered 409");
        });
      }

      expect(await Promise.all(retrying.map(attach))).toEqual(Array(2).fill("before and paid"));
    });

    test("adds to the listed state keys of an object that can expire", async () => {
      const keys = await server.call("Profile/ada/write", { born: "1815" });

      expect(keys).toEqual(["born", "city", "name"]);
    });
  }

  test("is read again after another kill", async () => {
    await server.kill();
    server = await start(30 * MINUTE_MS);

    expect(await attach(facts.queued)).toBe(110);
    expect(await server.call("Counter/ada/add", 1)).toBe(9);
  });

  /** Stored retries are due an hour after the recording, so their node starts before that. */
  function start(afterMs: number): Promise<ServerProcess> {
    if (facts.retrying === undefined) return ServerProcess.start(directory);
    const file = join(FIXTURES, name, "library-facts.json");
    const { recordedAtMs } = JSON.parse(readFileSync(file, "utf8"));
    return ServerProcess.start(directory, { clockMs: recordedAtMs + afterMs });
  }

  function attach(invocationId: string): Promise<unknown> {
    return server.get(`restate/invocation/${invocationId}/attach`);
  }
});

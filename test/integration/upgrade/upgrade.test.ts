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
import type { StuckCalls } from "../../simulation/stored-data/stuck-services.ts";
import { serveUpgradeServices } from "../../simulation/stored-data/upgrade-services.ts";

const FIXTURES = fileURLToPath(new URL("../../simulation/stored-data/fixtures", import.meta.url));
/** Just after the recording of v5. Its budget is for a month, so its nodes have to live in that one. */
const V5_RECORDED_MS = Date.parse("2026-12-29T01:00:00Z");
const HOUR_MS = 3_600_000;

describe.each(fixtureNames())("the data directory of %s", (name) => {
  const directory = mkdtempSync(join(tmpdir(), "stet-upgrade-"));
  const facts: DirectoryFacts = JSON.parse(
    readFileSync(join(FIXTURES, name, "directory-facts.json"), "utf8"),
  );
  const start = (laterMs: number) =>
    ServerProcess.start(directory, name === "v5" ? { clockMs: V5_RECORDED_MS + laterMs } : {});
  let server: ServerProcess;
  let deployment: Http2Server;

  beforeAll(async () => {
    unpackDirectory(readFileSync(join(FIXTURES, name, "directory.json.gz")), directory);
    const serving = await serveUpgradeServices({ isFixed: true });
    deployment = serving.server;
    server = await start(0);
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

  test("is read again after another kill", async () => {
    await server.kill();
    server = await start(HOUR_MS);

    expect(await attach(facts.queued)).toBe(110);
    expect(await server.call("Counter/ada/add", 1)).toBe(9);
  });

  if (name === "v5") describe("with calls that are stuck at limits", stuckCalls);

  function stuckCalls(): void {
    const { deadlocked, cancelled, behindCancelled, atBudget } = facts.stuck as StuckCalls;
    const [[granted, asking], [large, small]] = [cancelled, atBudget];
    const waitingAt = async (limit: string) => {
      const where = limit === "" ? "" : `WHERE path = '${limit}'`;
      const rows = await server.query(`SELECT id FROM sys_limit_waits ${where}`);
      return rows.map(({ id }) => id).sort();
    };

    // The node has been restarted an hour later, so any lease or timer would be over.
    test("leaves them as they are until the upgrade is finished", async () => {
      const waiting = [...deadlocked, asking, behindCancelled, ...atBudget];

      expect(await waitingAt("")).toEqual(waiting.sort());

      await server.stet("cluster", "finish-upgrade", "--yes");
    });

    test("then ends a deadlock of a permit and a scope", async () => {
      expect(await Promise.all(deadlocked.map(attach))).toEqual(["held", "ran"]);
    });

    test("then lets a small call pass one that does not fit its budget", async () => {
      expect(await attach(small)).toBe(1);
      expect(await waitingAt("quota")).toEqual([large]);

      await server.stet("rules", "set", "quota", "--budget", "2000tokens/1mo");

      expect(await attach(large)).toBe(1_000);
    });

    test("then withdraws the request of a cancelled call for a permit", async () => {
      await expect.poll(() => waitingAt("gpu")).toEqual([behindCancelled]);

      // A permit that is in a journal stays until its call ends.
      for (const id of [granted, behindCancelled]) await server.call("Limited/go", id);

      expect(await attach(behindCancelled)).toBe("held");
      await server.call("Limited/go", asking);
      expect(await Promise.all(cancelled.map(attach))).toEqual(["cancelled", "cancelled"]);
      await expect.poll(() => waitingAt("")).toEqual([]);
    });
  }

  function attach(invocationId: string): Promise<unknown> {
    return server.get(`restate/invocation/${invocationId}/attach`);
  }
});

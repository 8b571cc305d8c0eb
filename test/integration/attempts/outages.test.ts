// A node with the default retry policy pauses no call for a long stop or for a worker's crashes.
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { findFreePorts } from "#fixtures/free-ports";
import { ServerProcess } from "../../simulation/stored-data/server-process.ts";

const HOUR = 3_600_000;

async function start() {
  const folder = mkdtempSync(join(tmpdir(), "stet-outages-"));
  const [port] = await findFreePorts(1);
  const startNode = (aheadMs: number) =>
    ServerProcess.start(folder, { keepsStreams: true, clockMs: Date.now() + aheadMs });
  let worker: ChildProcess;
  const site = {
    node: await startNode(0),
    database: join(folder, "database"),
    crashes: 0,
    /** The worker starts again after each crash. */
    startWorker() {
      const path = join(import.meta.dirname, "crashing-worker.ts");
      worker = fork(path, [String(port), site.database], { execArgv: [] });
      worker.once("exit", () => {
        site.crashes++;
        void site.startWorker();
      });
      return once(worker, "message");
    },
    async stopWorker() {
      if (worker.removeAllListeners("exit").kill("SIGKILL")) await once(worker, "exit");
    },
    async restartNode(aheadMs: number) {
      await site.node.stop();
      await site.node.kill();
      site.node = await startNode(aheadMs);
    },
    resultOf: (id: string) => site.node.get(`restate/invocation/${id}/attach`),
    async count(where: string) {
      const [row] = await site.node.query(
        `SELECT count(*) AS n FROM sys_invocation WHERE ${where}`,
      );
      return Number(row?.["n"]);
    },
  };
  onTestFinished(async () => {
    await Promise.all([site.stopWorker(), site.node.kill()]);
    rmSync(folder, { recursive: true, force: true });
  });
  await site.startWorker();
  await site.node.register(`http://127.0.0.1:${port}`);
  return site;
}

test("300 calls run after a stop of two hours, although the node starts before the worker", async () => {
  const site = await start();
  await site.stopWorker();
  const [numbers, ids] = [[...Array(300).keys()], [] as string[]];
  for (const key of numbers) ids.push(await site.node.send(`Account/${key}/book/send`, key));
  const inHalfAnHour = new Date(Date.now() + HOUR / 2).toISOString();
  await eventually(async () =>
    expect(await site.count(`next_retry_at > '${inHalfAnHour}'`)).toBeGreaterThan(150),
  );

  await site.restartNode(2 * HOUR);
  const hasFailedAgain = `status = 'backing-off' AND last_start_at > '${inHalfAnHour}'`;
  await eventually(async () => expect(await site.count(hasFailedAgain)).toBe(300));
  writeFileSync(site.database, "");
  await site.startWorker();

  expect(await Promise.all(ids.map(site.resultOf))).toEqual(numbers);
});

test("a call is named while its database crashes the worker, and runs when that is back", async () => {
  const site = await start();
  const id = await site.node.send("Account/ada/book/send", 1);
  const next = await site.node.send("Account/ada/book/send", 2);

  // The waits of a suspect take minutes, so the test cuts them short, as an operator can.
  while ((await site.count("last_failure_error_code = 'CRASHES_WORKER'")) === 0) {
    expect([await site.count("status = 'paused'"), site.crashes < 40]).toEqual([0, true]);
    await site.node.manage("PATCH", `invocations/${id}/resume`);
    await sleep(3_000);
  }
  const health = () => site.node.stet("cluster", "health").catch(({ stdout }) => stdout);
  await eventually(async () => expect(await health()).toContain(id));
  writeFileSync(site.database, "");
  await site.restartNode(HOUR);

  expect(await Promise.all([id, next].map(site.resultOf))).toEqual([1, 2]);
});

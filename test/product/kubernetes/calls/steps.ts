/** Starts the worker, and counts how often its long steps run. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import process from "node:process";
import { build } from "esbuild";
import { NODE_ADDRESS } from "../cluster/network.ts";
import { note, startDaemon, writeConfig } from "../cluster/shell.ts";
import { until } from "../until.ts";
import { summarize } from "./ledger.ts";
import { ask, type Port } from "./port.ts";

export const WORKER_FOLDER = "app";
export const WORKER_URL = `http://${NODE_ADDRESS}:9080`;
const CALLERS = 24;

export async function startWorker(): Promise<void> {
  const entryPoints = [join(import.meta.dirname, "worker.ts")];
  const outfile = join(WORKER_FOLDER, "worker.mjs");
  await build({ entryPoints, outfile, bundle: true, platform: "node", format: "esm" });
  const variables = "BIND_IP=0.0.0.0\nRESTATE_LOGGING=WARN\n";
  startDaemon([process.execPath, `--env-file=${writeConfig("worker.env", variables)}`, outfile]);
}

/**
 * Keeps callers waiting for long steps during an action. A step is a request to this process.
 *
 * @throws Error if a caller gets an error, or a step runs twice
 */
export async function withLongCalls(
  ingress: Port,
  stepSeconds: number,
  action: () => Promise<unknown>,
): Promise<void> {
  const steps: string[] = [];
  await using server = createServer(({ url = "" }, response) => {
    steps.push(url);
    setTimeout(() => response.setHeader("connection", "close").end(url), stepSeconds * 1_000);
  });
  await once(server.listen(0, NODE_ADDRESS), "listening");
  const origin = `http://${NODE_ADDRESS}:${(server.address() as AddressInfo).port}`;
  const failures: string[] = [];
  let [calls, isOver] = [0, false];
  const callers = Array.from({ length: CALLERS }, async () => {
    while (!isOver && failures.length === 0) {
      const path = `/${calls++}`;
      const answer = await ask<string>(ingress, "/Slow/fetch", origin + path).catch(String);
      if (answer !== path) failures.push(answer);
    }
  });
  try {
    await until("the long steps run", () => steps.length + failures.length >= CALLERS);
    await action();
  } finally {
    isOver = true;
  }
  await Promise.all(callers);
  assert.ok(failures.length === 0, `Long calls have failed: ${summarize(failures)}`);
  assert.equal(steps.length, calls, `${calls} calls have run ${steps.length} steps`);
  note(`  ${calls} calls of ${stepSeconds} s have each run their step once`);
}

// Vitest runs this before each file. It tells `../shared-workers.ts` if the worker may run another.
import { flushCompileCache } from "node:module";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, vi } from "vitest";
import { endIdleHosts } from "#fixtures/run-built";
import "../module-loading.ts";
import "./built-query-process.ts";
import "./polling.ts";
import { cancelNodeTimers } from "../node-timers.ts";

/** Sockets and processes that a file has just closed get so many looks to disappear. */
const LOOKS = 10;
const LOOK_MS = 20;
/** The worker's channel to vitest, and its standard input, output and error. */
const OWN_PIPES = 4;

/** Whether no server, socket, child process, timer or request keeps this process alive. */
function isAtRest(): boolean {
  const active = process.getActiveResourcesInfo();
  return active.length <= OWN_PIPES && active.every((kind) => kind === "PipeWrap");
}

// This variable is for the worker alone. Nodes and commands allocate as they do for users.
delete process.env["GLIBC_TUNABLES"];

// Node writes its cache only when a worker ends. Until then, other workers would compile it all.
beforeAll(() => flushCompileCache());

// Hooks run in reverse order, so this one follows those of the file.
afterAll(async () => {
  vi.useRealTimers().unstubAllEnvs().unstubAllGlobals().restoreAllMocks();
  cancelNodeTimers();
  endIdleHosts();
  for (let look = 0; look < LOOKS && !isAtRest(); look++) await sleep(LOOK_MS);
  if (isAtRest()) process.send?.({ said: "left nothing" });
});

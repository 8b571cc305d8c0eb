/** Puts a whole run into namespaces of its own, so that it cannot reach or change the machine. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { getPriority } from "node:os";
import process from "node:process";
import { ISOLATION_MARK } from "#fixtures/loopback";
import { UsageError } from "#fixtures/usage-error";
import { print } from "../command.ts";
import { canCreateNetworks, ISOLATION_FLAGS } from "../failover/network.ts";
import { Harness } from "../harness.ts";

const FOLDER = "STET_PRODUCTION_DAY_FOLDER";
const NICENESS = -5;

/**
 * Starts a command in a session of its own, and with a higher priority where that is allowed. Real
 * nodes and balancers share no cores with other tests, and a starved node counts as dead.
 */
export const WITH_PRIORITY = [
  ...["setsid", "sh", "-c"],
  `{ echo ${NICENESS} >/proc/self/autogroup; renice ${NICENESS} -p $$; } ` +
    '>/dev/null 2>&1; exec "$@"',
  "sh",
];

/**
 * With `worker.threads`, a machine starts each node in a new session. That inherits the niceness,
 * but Linux weighs the session's scheduling group, which begins without any priority.
 */
function raiseNewSessions(): void {
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    const group = `/proc/${pid}/autogroup`;
    try {
      if (getPriority(Number(pid)) === NICENESS && readFileSync(group, "utf8").endsWith(" 0\n"))
        writeFileSync(group, `${NICENESS}`);
    } catch {
      // The process has ended, or this kernel has no such groups.
    }
  }
}

/**
 * Starts this program again in new namespaces, where it calls `run` with a temporary folder.
 * Returns the exit code. The kernel ends all processes and networks in there with this process.
 *
 * @throws UsageError if this machine has no namespaces
 */
export async function isolated(run: (folder: string) => Promise<number>): Promise<number> {
  const given = process.env[FOLDER];
  if (given !== undefined) {
    // This /proc lists only the processes of the run.
    setInterval(raiseNewSessions, 1_000).unref();
    process.exit(await run(given));
  }
  if (!canCreateNetworks()) {
    throw new UsageError("The production day needs Linux with unshare, ip and user namespaces");
  }
  await using harness = new Harness("production-day");
  const { folder } = harness;
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const command = [...WITH_PRIORITY, "unshare", ...ISOLATION_FLAGS, ...again];
  const child = spawn("setpriv", ["--pdeathsig=KILL", ...command], {
    stdio: "inherit",
    env: { ...process.env, [ISOLATION_MARK]: "1", [FOLDER]: folder, TMPDIR: folder },
  });
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => child.kill("SIGKILL"));
  const [code] = (await once(child, "exit")) as [number | null];
  if (code === null) print("The run was stopped\n0 passed, 1 failed");
  return code ?? 1;
}

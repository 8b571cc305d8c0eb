// The code for macOS and Windows, on Linux without what only Linux has. Needs the built server.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { LINUX, OTHER_UNIX } from "#async/operating-system";
import { signalMachine } from "#fixtures/machine-nodes";
import { type Command, NodeProcess } from "#fixtures/node-process";
import { exchange, PATIENTLY } from "#fixtures/webhooks";
import { DeploymentProcess } from "../../faults/failover/deployment-process.ts";

const ROOT = join(import.meta.dirname, "..", "..", "..");
const OTHER_SYSTEM = join(ROOT, "test", "fixtures", "other-system.ts");

function on(kernel: string): (command: Command) => Command {
  return (command) => [
    "env",
    `KERNEL=${kernel}`,
    `NODE_OPTIONS=--import="${OTHER_SYSTEM}"`,
    ...command,
  ];
}

/** Runs a module in a new folder as on macOS, and returns what it prints as JSON. */
function runAsOnMac(code: string): unknown {
  const folder = mkdtempSync(join(tmpdir(), "stet-mac-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const words = ["--import", OTHER_SYSTEM, "--input-type=module", "--eval", code];
  return JSON.parse(execFileSync(process.execPath, words, { cwd: folder, encoding: "utf8" }));
}

test("as on macOS, two nodes of a machine serve calls, and keep them through a kill", async () => {
  const deployment = await DeploymentProcess.start("127.0.0.1");
  onTestFinished(() => void deployment.stop());
  const settings = { WORKER__THREADS: "2" };
  const machine = await NodeProcess.start({ settings, wrap: on("Darwin") });
  onTestFinished(() => machine.dispose());
  const add = async (key: string) => {
    const headers = { "idempotency-key": key };
    return (await fetch(`${machine.ingress}/Cell/a/add`, { method: "POST", headers })).text();
  };
  await machine.whenSaid("All nodes of this machine are ready");
  await exchange("POST", `${machine.admin}/deployments`, { uri: deployment.uri });
  await expect.poll(() => add("first"), PATIENTLY).toBe("1");

  signalMachine(machine, "SIGKILL");
  await machine.whenEnded();
  machine.spawn();
  await machine.whenSaid("All nodes of this machine are ready");

  await expect.poll(() => add("second"), PATIENTLY).toBe("2");
  expect(await (await fetch(`${machine.node}/metrics`)).text()).toMatch(/process_open_fds.* [1-9]/);
  expect(machine.log).not.toContain("Only Linux has this");
});

test("on Windows, a node names WSL 2 and ends", async () => {
  const node = await NodeProcess.start({ wrap: on("Windows_NT"), startsUnready: true });
  onTestFinished(() => node.dispose());

  await node.whenEnded();

  expect([node.exitCode, node.log]).toEqual([1, expect.stringContaining("start it in WSL 2")]);
});

test("as on macOS, a write to the log ends with its sync, and fails if that does", () => {
  const steps = runAsOnMac(`
    import fs from "node:fs";
    import { syncBuiltinESMExports } from "node:module";
    const steps = [];
    const { fdatasync } = fs;
    fs.fdatasync = (descriptor, done) => fdatasync(descriptor, () => {
      steps.push("synced " + fs.readFileSync("log/one"));
      done(steps.length > 1 ? new Error("sync failed") : null);
    });
    syncBuiltinESMExports();
    const { createLogDisk } = await import("${ROOT}/cluster/log-store/log-disk.ts");
    const file = createLogDisk("log").open("one");
    for (const [at, text] of ["a", "b"].entries()) {
      const error = await new Promise((done) => file.write([Buffer.from(text)], at, done));
      steps.push(error?.message ?? "durable");
    }
    console.log(JSON.stringify(steps));`);

  expect(steps).toEqual(["synced a", "durable", "synced ab", "sync failed"]);
});

test("as on macOS, a lock counts while its process lives, and not for a later one with its id", () => {
  const outcomes = runAsOnMac(`
    import { writeFileSync } from "node:fs";
    import { lockDirectory } from "${ROOT}/cluster/membership/directory-lock.ts";
    let held;
    const lock = (startedAt) => {
      if (startedAt !== undefined) held.release();
      const holder = JSON.stringify({ pid: process.ppid, startedAt, boot: "" });
      if (startedAt !== undefined) writeFileSync(".lock", holder);
      try { return (held = lockDirectory(".")) && "taken"; } catch (error) { return error.code; }
    };
    console.log(JSON.stringify([lock(), lock(), lock("Mon Jan 1 00:00:00 2001"), lock("")]));`);

  // The last lock is that of an earlier release, which knew no start.
  expect(outcomes).toEqual(["taken", "DATA_DIRECTORY_LOCKED", "taken", "DATA_DIRECTORY_LOCKED"]);
});

test.for([
  ["Linux", LINUX],
  ["macOS", OTHER_UNIX],
] as const)(
  "the code for %s tells a running process from one that has ended",
  async ([, system]) => {
    const child = spawn("cat");
    const id = child.pid ?? 0;
    const [first, second] = [system.startOf(id), system.startOf(id)];

    child.kill();
    await once(child, "exit");

    expect([first, second, system.startOf(id)]).toEqual([expect.stringMatching(/\d/), first, ""]);
  },
);

test("the shell names the limit of open files that Linux does", () => {
  expect(OTHER_UNIX.openFilesMax()).toBe(LINUX.openFilesMax());
});

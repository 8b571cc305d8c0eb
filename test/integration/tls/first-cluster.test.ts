// The commands by which docs/security.md turns an open node into a protected cluster, and mends it
// after the loss of a disk and of the authority's key: in an empty folder and as they stand there,
// but for ports and what people copy. Needs the built server.
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, copyFileSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, expect, test } from "vitest";
import { findServerPorts, type ServerPorts } from "#fixtures/free-ports";
import { outputOf, type Place, runBuilt } from "#fixtures/run-built";
import { commandsFor } from "../../product/examples/page-commands.ts";

const COMMANDS = join(import.meta.dirname, "..", "..", "..", "node_modules", ".bin");
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 240_000;
const POLL_MS = 100;
const POLL = { timeout: TIMEOUT_MS, interval: 300 };
const commands = commandsFor("test/integration/tls/first-cluster.test.ts");

const folder = mkdtempSync(join(tmpdir(), "stet-first-cluster-"));
const running = new Map<string, ChildProcess>();
const joinTokens = new Map<string, string>();
let ports: readonly ServerPorts[];
/** Of the terminal in which the commands are typed. */
let variables: Record<string, string | undefined> = {
  PATH: [COMMANDS, process.env["PATH"]].join(delimiter),
};

afterAll(async () => {
  for (const name of running.keys()) await stop(name, "SIGKILL");
  rmSync(folder, { recursive: true, force: true });
});

async function stop(name: string, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
  const child = running.get(name);
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
  child.kill(signal);
  await once(child, "exit");
}

/** Starts a node as in a terminal of its own, on ports of its own; resolves when it is ready. */
async function serve(command: string, until = "Node is ready"): Promise<void> {
  const name = /--node-name (\S+)/.exec(command)?.[1] ?? "";
  await stop(name);
  const [ingress, admin, node] = ports[Number(name.slice(-1)) - 1] as ServerPorts;
  const words = command.replace("stet-join_…", joinTokens.get(name) ?? "").split(" ");
  const log = openSync(join(folder, `${name}.log`), "w");
  const child = spawn(words[0] ?? "", words.slice(1), {
    cwd: folder,
    env: {
      PATH: variables["PATH"],
      STET_BIND_IP: "127.0.0.1",
      STET_DEFAULT_NUM_PARTITIONS: "2",
      STET_INGRESS__SHUTDOWN_DELAY: "0s",
      STET_TLS__REFRESH_INTERVAL: "300ms",
      STET_BIND_PORT: `${node}`,
      STET_ADMIN__BIND_PORT: `${admin}`,
      STET_INGRESS__BIND_PORT: `${ingress}`,
    },
    stdio: ["ignore", log, log],
  });
  closeSync(log);
  running.set(name, child);
  const said = () => readFileSync(join(folder, `${name}.log`), "utf8");
  while (!said().includes(until)) {
    expect(child.exitCode, said()).toBeNull();
    await sleep(POLL_MS);
  }
}

/** Runs a command in the terminal of the operator; what it exports stays. */
function type(command: string): string {
  // The operator works on the machine whose files the command names.
  const machine = Number(/stet-(\d)\.access/.exec(command)?.[1] ?? 1);
  const line = command.replace("localhost:9070", `localhost:${ports[machine - 1]?.[1]}`);
  const script = `${line}\nfailed=$?; env -0 > variables; exit $failed`;
  const options = { cwd: folder, env: variables, encoding: "utf8", stdio: "pipe" } as const;
  const output = execFileSync("sh", ["-c", script], options).trim();
  const lines = readFileSync(join(folder, "variables"), "utf8").split("\0").filter(Boolean);
  variables = Object.fromEntries(lines.map((each) => each.split(/=(.*)/s, 2)));
  return output;
}

async function follow(steps: readonly string[]): Promise<void> {
  for (const command of steps) {
    if (command.startsWith("stet server")) await serve(command);
    else {
      const output = type(command);
      const invited = /^stet access invite (\S+)/.exec(command)?.[1];
      if (invited !== undefined) joinTokens.set(invited, output);
    }
  }
}

/** Commands that are repeated until something has happened run there without a shell. */
function terminal(): Place {
  return { cwd: folder, env: variables };
}

/** What a command prints, also if it fails. */
function attempt(command: string): string {
  return type(`${command} 2>&1 || true`);
}

async function loseFirstDisk(): Promise<void> {
  await stop("stet-1", "SIGKILL");
  for (const name of ["stet-1", "stet-1.access"]) {
    rmSync(join(folder, "stet-data", name), { recursive: true });
  }
}

/** Waits until each partition has its three replicas, and nothing else is wrong. */
async function whenWhole(): Promise<void> {
  const look = async () =>
    (await outputOf(["cluster", "health"], terminal())) +
    (await outputOf(["partitions", "list"], terminal()));
  await expect.poll(look, POLL).toMatch(/^healthy(?:.*(?:Leader|Voter) +Active){6}/s);
}

test("an open node becomes a protected cluster of three by the commands of the manual", {
  timeout: TIMEOUT_MS,
}, async () => {
  ports = await findServerPorts(3);
  variables["RESTATE_ADMIN_URL"] = `http://localhost:${ports[0]?.[1]}`;
  expect(commands).toHaveLength(18);

  await follow(commands.slice(0, 9));

  const list = () => outputOf(["nodes", "list"], terminal());
  await expect.poll(list, POLL).toMatch(/(?:https:\S+ +Alive.*){3}/s);
  for (const [, admin, node] of ports) {
    expect((await fetch(`http://localhost:${admin}/health`)).status).toBe(400);
    expect((await fetch(`http://localhost:${node}/metrics`)).status).toBe(403);
  }
});

test("the first node loses its disk, creates no second cluster, and rejoins by a copy of the key", {
  timeout: TIMEOUT_MS,
}, async () => {
  await whenWhole();
  copyFileSync(join(folder, "stet-data/stet-1.access/ca.key"), join(folder, "ca.key"));
  await loseFirstDisk();
  await follow(commands.slice(9, 10));
  const health = async () => (await runBuilt(["cluster", "health"], terminal())).stdout;
  await expect.poll(health, POLL).toContain("No running node has");

  await serve("stet server --node-name stet-1 --production", "CERTIFICATE_MISSING");
  const address = `http://127.0.0.1:${ports[0]?.[2]}`;
  expect(attempt(`stet cluster provision --address ${address} --yes`)).toMatch(
    /would create a second cluster.*--join-token/,
  );
  await follow(commands.slice(10, 13));

  await whenWhole();
});

test("without a copy of the key, a new authority brings it back", {
  timeout: TIMEOUT_MS,
}, async () => {
  const fingerprint = () => JSON.parse(type("stet cluster status --json")).clusterFingerprint;
  const before = fingerprint();
  rmSync(join(folder, "stet-data/stet-2.access/ca.key"));
  await loseFirstDisk();
  expect(attempt("stet access invite stet-1")).toContain("Lost disks and keys");

  const [replace = "", ...rest] = commands.slice(13);
  expect(type(`${replace} 2>&1`)).toContain('Then run "stet access invite" for each other node');
  await follow(rest);

  await whenWhole();
  expect(fingerprint()).toBe(before);
});

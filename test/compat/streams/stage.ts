/** Three nodes behind nginx, and the programs around them. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, openSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { Browser } from "playwright-core";
import { VERSION } from "../../../deploy/packages/places.ts";
import type { TestCluster } from "../../faults/failover/cluster.ts";

export const ROOT = join(import.meta.dirname, "../../..");
/** Installed packages, logs and pictures. */
export const FOLDER = join(ROOT, ".build", "streams");
const PATIENCE_MS = 60_000;

export interface Stage {
  readonly cluster: TestCluster;
  readonly browser: Browser;
  /** nginx, which passes all requests on to the nodes. */
  readonly url: string;
  /** nginx at another origin, which serves the files of `FOLDER`. */
  readonly pagesUrl: string;
}

const children = new Set<ChildProcess>();

/** Starts a program in `FOLDER`. What it prints goes to a log there, unless the caller reads it. */
export function start(
  [program = "", ...words]: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  isRead = false,
): ChildProcess {
  const log = openSync(join(FOLDER, "programs.log"), "a");
  const child = spawn(program, words, {
    cwd: FOLDER,
    env: { ...process.env, ...environment },
    stdio: ["ignore", isRead ? "pipe" : log, log],
  });
  children.add(child);
  child.once("close", () => children.delete(child));
  return child;
}

export async function kill(child: ChildProcess, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
  if (!children.has(child)) return;
  child.kill(signal);
  await once(child, "close");
}

/** Only after SIGTERM does nginx take its worker with it. */
export async function killAll(): Promise<void> {
  for (const child of children)
    await kill(child, child.spawnfile === "nginx" ? "SIGTERM" : "SIGKILL");
}

/** @throws Error if the condition does not come true within a minute */
export async function until(what: string, isTrue: () => Promise<boolean> | boolean): Promise<void> {
  const giveUpAtMs = performance.now() + PATIENCE_MS;
  while (!(await isTrue())) {
    if (performance.now() > giveUpAtMs) throw new Error(`Waited in vain until ${what}`);
    await sleep(100);
  }
}

export function register({ cluster }: Stage, port: number): Promise<void> {
  const body = JSON.stringify({ uri: `http://127.0.0.1:${port}`, apply_rules: true });
  const request = { method: "POST", headers: { "content-type": "application/json" }, body };
  const url = `http://${cluster.nodes[0]?.addresses.admin}/deployments`;
  return until("the deployment answers", async () => (await fetch(url, request)).ok);
}

/** Kills and restarts the leader, and then the others, so that each reader loses its own node. */
export async function killEachNode(
  { cluster }: Stage,
  meanwhile: (what: string) => Promise<void>,
): Promise<void> {
  let leader: number | undefined;
  await until("there is a leader", async () => {
    leader = (await cluster.leaders()).get(0);
    return leader !== undefined;
  });
  for (const step of [0, 1, 2]) {
    const index = ((leader ?? 0) + step) % 3;
    cluster.signal(index, "SIGKILL");
    await cluster.exited(index);
    await meanwhile(step === 0 ? "a killed leader" : "another killed node");
    cluster.startNode(index);
    await cluster.waitUntilSettled();
  }
}

export async function install(): Promise<void> {
  const run = promisify(execFile);
  mkdirSync(FOLDER, { recursive: true });
  writeFileSync(join(FOLDER, "programs.log"), "");
  const [readers, chat] = [join(FOLDER, "readers"), join(FOLDER, "ai-sdk")];
  cpSync(join(import.meta.dirname, "readers"), readers, { recursive: true });
  cpSync(join(ROOT, ".build", "page.mjs"), join(readers, "page.mjs"));
  cpSync(join(import.meta.dirname, "ai-sdk"), chat, { recursive: true });
  cpSync(
    join(ROOT, ".build/library", `stet-library-${VERSION}.tgz`),
    join(chat, "stet-library.tgz"),
  );
  // npm would keep the library of an earlier build, which has the same version.
  for (const path of ["node_modules/stet-library", "node_modules/.package-lock.json"]) {
    rmSync(join(chat, path), { recursive: true, force: true });
  }
  const words = ["install", "--ignore-scripts", "--no-package-lock", "--prefer-offline"];
  for (const cwd of [readers, chat]) await run("npm", words, { cwd });
  const pip = ["install", "-q", "--target", ".", "--upgrade", "-r", "requirements.txt"];
  await run("python3", ["-m", "pip", ...pip], { cwd: readers });
}

/** Says where files and nodes are, and nothing about buffers, timeouts or versions of HTTP. */
export async function startNginx(cluster: TestCluster, port: number, pagesPort: number) {
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const servers = cluster.nodes.map(({ addresses }) => `server ${addresses.ingress};`);
  const text = `daemon off; pid nginx.pid; ${process.getuid?.() === 0 ? "user root;" : ""}
    events {}
    http {
      access_log off;
      ${temporary.map((name) => `${name}_temp_path nginx-${name};`).join(" ")}
      upstream stet { ${servers.join(" ")} }
      server { listen 127.0.0.1:${port}; location / { proxy_pass http://stet; } }
      types { text/html html; text/javascript js mjs; }
      server { listen 127.0.0.1:${pagesPort}; root .; }
    }`;
  writeFileSync(join(FOLDER, "nginx.conf"), text);
  const PATH = [process.env["PATH"], "/usr/sbin"].join(delimiter);
  await once(start(["nginx", "-p", FOLDER, "-c", "nginx.conf", "-e", "stderr"], { PATH }), "spawn");
  const ask = () => fetch(`http://127.0.0.1:${port}/restate/health`).then(({ ok }) => ok);
  await until("nginx answers", () => ask().catch(() => false));
}

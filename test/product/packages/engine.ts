/** The image in an engine for containers, with the commands of `docs/installing.md`. */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { findFreePorts } from "#fixtures/free-ports";
import { registerSample, waitForAnswers } from "#fixtures/sample/registration";
import { StetProcess } from "#fixtures/stet-process";
import { IMAGE_PATH } from "../../../deploy/packages/image.ts";
import { emptyFolder } from "../../../deploy/packages/places.ts";
import { runCommand } from "../../../deploy/packages/run-command.ts";
import { commandsFor } from "../examples/page-commands.ts";
import { type Addresses, callRegistered, count } from "./first-calls.ts";

const ENGINE = "/usr/bin/podman";
const SECRET = "between-us";
const READY_TIMEOUT_MS = 30_000;
/** As the image for Docker has it; this engine takes none from images. */
const HEALTH_CHECK = "node /opt/stet/deploy/docker/healthcheck.js";
/** Not above those of this process, which the engine may not raise. */
const LIMITS = ["--ulimit=nofile=16384:16384", "--ulimit=nproc=4096:4096"];

/** Says what is missing to start one; undefined if nothing. */
export function whyNoEngine(): string | undefined {
  if (process.getuid?.() !== 0) return "it takes root to share a folder with containers";
  return existsSync(ENGINE) ? undefined : `there is no ${ENGINE} (package podman)`;
}

/** @param port of the sample @throws Error if a container does not do what its page says */
export async function tryEngine(port: number): Promise<void> {
  const engine = new Engine(emptyFolder("engine"));
  try {
    await engine.run("load", "--input", IMAGE_PATH);
    await tryPublished(engine, port);
    await tryOnNetworkOfMachine(engine, port);
  } finally {
    await engine.remove();
  }
}

/** As the page begins. Handlers dial in, since the container does not reach this machine. */
async function tryPublished(engine: Engine, port: number): Promise<void> {
  const [ingress = 0, admin = 0] = await findFreePorts(2);
  const node = addressesOf(ingress, admin);
  const words = shownWords().map((word) =>
    word.replace(/^8080:/, `${ingress}:`).replace(/^9070:/, `${admin}:`),
  );
  const secret = `--env=STET_INGRESS__DIAL_IN_SECRET=${SECRET}`;
  const closed = ["--read-only", "--tmpfs=/tmp", "--cap-drop=all"];
  await engine.start(words, secret, ...closed, `--health-cmd=${HEALTH_CHECK}`);
  await whenReady(node);
  await engine.run("healthcheck", "run", "stet");
  const dialIn = ["--to", `localhost:${ingress}`, "--secret", SECRET, "--admin", node.admin];
  const connection = new StetProcess(["connect", `http://localhost:${port}`, ...dialIn]);
  try {
    await connection.whenSaid("serve as");
    await callRegistered(node);
  } finally {
    await connection.end();
  }
  await engine.stop();
}

/** The other way to reach handlers of this machine, on the volume that is there already. */
async function tryOnNetworkOfMachine(engine: Engine, port: number): Promise<void> {
  const [ingress = 0, admin = 0, own = 0] = await findFreePorts(3);
  const words = shownWords().filter((word) => !/^(--publish|\d+:\d+)$/.test(word));
  const ports = { INGRESS__BIND_PORT: ingress, ADMIN__BIND_PORT: admin, BIND_PORT: own };
  const settings = Object.entries(ports).map(([name, value]) => `--env=STET_${name}=${value}`);
  await engine.start(words, "--network=host", ...settings);
  const node = addressesOf(ingress, admin);
  await whenReady(node);
  await registerSample(node.admin, port);
  await count(node, 2);
  await engine.stop();
}

/** What the page has behind `podman run`. */
function shownWords(): readonly string[] {
  const [, shown] =
    commandsFor("make packages")
      .map((command) => /^podman run (.*)$/s.exec(command))
      .find((match) => match !== null) ?? [];
  if (shown === undefined) throw new Error("no page shows how to run the image");
  return shown.replaceAll("\\\n", "").split(/\s+/);
}

function addressesOf(ingress: number, admin: number): Addresses {
  return { ingress: `http://127.0.0.1:${ingress}`, admin: `http://127.0.0.1:${admin}` };
}

async function whenReady({ ingress, admin }: Addresses): Promise<void> {
  const urls = [`${ingress}/restate/health`, `${admin}/health`];
  const silent = await waitForAnswers(urls, READY_TIMEOUT_MS);
  if (silent.length > 0) throw new Error(`there is no answer from ${silent.join(", ")}`);
}

/** Podman with images, containers and volumes of its own. */
class Engine {
  readonly #flags: readonly string[];
  /** Refused if its path is longer than 50 characters. */
  readonly #state = mkdtempSync("/tmp/stet-engine-");

  constructor(folder: string) {
    // Without systemd the engine makes control groups itself, and `crun` wants them uniform.
    const isMixed = existsSync("/sys/fs/cgroup/unified");
    this.#flags = [
      `--root=${join(folder, "storage")}`,
      `--runroot=${this.#state}`,
      ...(existsSync("/run/systemd/system") ? [] : ["--cgroup-manager=cgroupfs"]),
      ...(isMixed ? ["--runtime=runc"] : []),
    ];
  }

  run(...words: readonly string[]): Promise<string> {
    return runCommand("podman", [...this.#flags, ...words]);
  }

  /** @param words of `podman run`; `more` stands before them */
  async start(words: readonly string[], ...more: readonly string[]): Promise<void> {
    await this.run("run", "--detach", ...LIMITS, ...more, ...words);
  }

  /** @throws Error unless the server ends by itself */
  async stop(): Promise<void> {
    await this.run("stop", "stet");
    const code = (await this.run("inspect", "--format={{.State.ExitCode}}", "stet")).trim();
    if (code !== "0") throw new Error(`it ends with ${code}:\n${await this.run("logs", "stet")}`);
    await this.run("rm", "stet");
  }

  async remove(): Promise<void> {
    await this.run("rm", "--all", "--force");
    await this.run("rmi", "--all", "--force");
    rmSync(this.#state, { recursive: true });
  }
}

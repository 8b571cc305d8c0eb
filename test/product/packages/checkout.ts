/** A clone of the repository, from nothing to the first answers, as the README begins. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { findFreePorts } from "#fixtures/free-ports";
import { ROOT } from "../../../deploy/packages/places.ts";
import { runCommand } from "../../../deploy/packages/run-command.ts";
import { prepareMachine } from "../newcomer/machine.ts";
import { type Addresses, callRegistered, count } from "./first-calls.ts";

const CTRL_C = "\u0003";

/** @throws Error if it does not work. Takes what is committed */
export async function tryCheckout(): Promise<void> {
  const scratch = mkdtempSync(join(tmpdir(), "stet-checkout-"));
  const folder = join(scratch, "stet");
  try {
    // This is the oldest Node that the README allows, with its own version of npm.
    const machine = await prepareMachine(["node18", "npm10"], join(scratch, "programs"));
    await runCommand("git", ["clone", "--quiet", ROOT, folder]);
    await develop(folder, machine, callRegistered);
    await develop(folder, machine, (node) => count(node, 2));
  } finally {
    rmSync(scratch, { recursive: true });
  }
}

/** Runs `make dev` meanwhile, and ends it with Ctrl-C. */
async function develop(
  folder: string,
  machine: NodeJS.ProcessEnv,
  use: (node: Addresses) => Promise<void>,
): Promise<void> {
  const [ingress = 0, admin = 0, node = 0, service = 0] = await findFreePorts(4);
  const environment = {
    STET_INGRESS__BIND_PORT: String(ingress),
    STET_ADMIN__BIND_PORT: String(admin),
    STET_BIND_PORT: String(node),
    PORT: String(service),
  };
  const env = { ...process.env, ...machine, ...environment };
  // In a terminal, which is where Ctrl-C comes from.
  const terminal = ["--quiet", "--return", "--command", "make dev", "/dev/null"];
  const development = spawn("script", terminal, { cwd: folder, env });
  let said = "";
  const isRegistered = new Promise<void>((resolve, reject) => {
    for (const stream of [development.stdout, development.stderr]) {
      stream.on("data", (chunk: Buffer) => {
        said += chunk.toString();
        if (said.includes("Registered")) resolve();
      });
    }
    development.once("exit", () => reject(new Error(`make dev has ended:\n${said}`)));
  });
  try {
    await isRegistered;
    await use({ ingress: `http://127.0.0.1:${ingress}`, admin: `http://127.0.0.1:${admin}` });
  } finally {
    const ended = development.exitCode === null ? once(development, "exit") : undefined;
    development.stdin.write(CTRL_C);
    await ended;
  }
  if (development.exitCode !== 0) {
    throw new Error(`make dev ends with ${development.exitCode}:\n${said}`);
  }
}

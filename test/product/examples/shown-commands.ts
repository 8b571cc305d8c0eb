/** Commands that examples show in their first lines, with what they print. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { backOff } from "#fixtures/back-off";

/** A command, and a part of what it prints. */
export interface ShownCommand {
  readonly command: string;
  readonly expected: string;
}

/** Where the node is that the commands are meant for. */
export interface ShownNode {
  readonly ingress: string;
  readonly admin: string;
}

const ROOT = join(import.meta.dirname, "../../..");
const COMMAND = /^(?:\/\/|#) {3}(\S.*?)(?: {2,}# (.+))?$/gm;
const RESULT_TIMEOUT_MS = 30_000;
const LOOK_MS = 50;

/** @param text of a source file */
export function readCommands(text: string): readonly ShownCommand[] {
  return [...text.matchAll(COMMAND)].map(([, command = "", expected = ""]) => ({
    command,
    expected,
  }));
}

/** Runs all that a source file shows. @throws Error if something else comes out */
export async function runShownCommands(file: string, node: ShownNode): Promise<void> {
  const commands = readCommands(readFileSync(file, "utf8"));
  if (commands.length === 0) throw new Error(`${file} shows no command`);
  for (const command of commands) await runCommand(command, node);
}

/** Runs a command as somebody who copies it. @throws Error if it prints something else */
export async function runCommand(
  { command, expected }: ShownCommand,
  { ingress, admin }: ShownNode,
): Promise<void> {
  const line = command
    .replaceAll("localhost:8080", new URL(ingress).host)
    .replaceAll("localhost:9070", new URL(admin).host)
    .replace(/^curl /, "curl --silent --show-error --max-time 50 ");
  const path = [join(ROOT, "node_modules", ".bin"), process.env["PATH"]].join(delimiter);
  const env = { ...process.env, PATH: path, RESTATE_ADMIN_URL: admin };
  const startedMs = performance.now();
  const giveUpAtMs = startedMs + RESULT_TIMEOUT_MS;
  // What runs in the background is done a moment later; only looking may be repeated.
  const isLook = /^curl \S+$/.test(command);
  for (;;) {
    const { stdout } = await promisify(execFile)("sh", ["-c", line], { env });
    if (stdout.includes(expected)) return;
    if (!isLook || performance.now() > giveUpAtMs) {
      throw new Error(`${command}\nprints   ${stdout}\ninstead of ${expected}`);
    }
    await sleep(LOOK_MS);
    await backOff(startedMs);
  }
}

/** Runs programs inside the namespaces, whose end ends them all. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { print } from "../../../faults/command.ts";
import { LOGS } from "../folders.ts";
import { WAIT_MS } from "../until.ts";

/** Runs commands in Bash, logs them, and resolves with their output. Rejects if one fails. */
export async function shell(commands: string): Promise<string> {
  const log = (entry: string) => appendFileSync(join(LOGS, "commands.log"), entry);
  log(`${new Date().toISOString()} $ ${commands}\n`);
  const words = [`${(2 * WAIT_MS) / 1_000}`, "bash", "-eo", "pipefail", "-c", commands];
  const child = spawn("timeout", words, { stdio: ["ignore", "pipe", "pipe"] });
  const ends = [text(child.stdout), text(child.stderr), once(child, "exit")] as const;
  const [output, errors, [code]] = await Promise.all(ends);
  log(output + errors);
  if (code !== 0) throw new Error(`${commands} has ended with ${code}:\n${output}${errors}`);
  return output.trim();
}

export function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}

/** Starts a program in the background, with a log of its name. */
export function startDaemon(
  [program, ...words]: readonly [string, ...string[]],
  flags: Readonly<Record<string, string | number | boolean>> = {},
): ChildProcess {
  const path = join(LOGS, `${basename(program)}.log`);
  const log = openSync(path, "a");
  const options = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(program, [...words, ...options], { stdio: ["ignore", log, log] });
  closeSync(log);
  return child.on("exit", () => {
    if (!child.killed) throw new Error(`${program} has ended: see ${path}`);
  });
}

/** Writes a text, or else JSON, which is YAML too. Returns the path. */
export function writeConfig(path: string, content: string | object): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
  return path;
}

/** Prints a scenario's progress, with the time as the logs have it. */
export function note(line: string): void {
  print(`  ${new Date().toISOString().slice(11, 19)} ${line}`);
}

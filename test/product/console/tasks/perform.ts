/** Performs a task in one way, and compares its steps with those that the manual promises. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { promisify } from "node:util";
import type { Night } from "../sample/night.ts";
import type { Visitor } from "../visitor.ts";
import { Hand } from "./hand.ts";

export const WAYS = ["mouse", "keyboard", "command"] as const;
export type Way = (typeof WAYS)[number];

/** Runs `stet`, which is a step; resolves with what it prints, which has to match. */
export type Stet = (words: readonly string[], prints: RegExp) => Promise<RegExpExecArray>;

export interface Task {
  /** As the manual has it. */
  readonly name: string;
  /** Brings about the situation. @param number makes names differ from those of other tries */
  prepare(night: Night, number: number): Promise<Attempt>;
}

export interface Attempt {
  /** From the first page. */
  inConsole(hand: Hand): Promise<unknown>;
  byCommand(stet: Stet): Promise<unknown>;
  /** Asks the server whether it has happened. */
  check?(): Promise<unknown>;
}

const ROOT = join(import.meta.dirname, "../../../..");
let attempts = 0;

export async function perform(task: Task, way: Way, night: Night, visitor: Visitor): Promise<void> {
  const name = `${task.name}, by ${way}`;
  try {
    const attempt = await task.prepare(night, 4_711 + 1_000 * attempts++);
    const steps =
      way === "command"
        ? await byCommand(attempt, night)
        : await inConsole(attempt, new Hand(await visitor.open("", name), way));
    await attempt.check?.();
    const promised = promisedSteps(task.name)[WAYS.indexOf(way)];
    if (steps !== promised) throw new Error(`${steps} steps, but the README says ${promised}`);
  } catch (error) {
    visitor.problems.push(`${name}: ${(error as Error).message}`);
  }
}

async function inConsole(attempt: Attempt, hand: Hand): Promise<number> {
  try {
    await attempt.inConsole(hand);
    // A page that closes would take its last request with it.
    await attempt.check?.();
    return hand.steps;
  } catch (error) {
    await hand.page.screenshot({
      path: join(ROOT, ".build", "ui-pictures", `task-${attempts}.png`),
    });
    throw new Error(`${(error as Error).message} (see task-${attempts}.png)`);
  } finally {
    await hand.page.close();
  }
}

async function byCommand(attempt: Attempt, { admin }: Night): Promise<number> {
  let steps = 0;
  await attempt.byCommand(async (words, prints) => {
    steps += 1;
    const line = [join(ROOT, ".build", "stet.mjs"), ...words, "--admin", admin];
    // Some answers are told with the exit code 1.
    const { stdout, stderr } = await promisify(execFile)(process.execPath, line, { env: {} }).catch(
      (error: { stdout: string; stderr: string }) => error,
    );
    const found = prints.exec(stdout);
    if (found === null) throw new Error(`stet ${words.join(" ")} prints\n${stdout}${stderr}`);
    return found;
  });
  return steps;
}

/** The numbers in the task's row of the README. */
function promisedSteps(name: string): readonly number[] {
  const rows = readFileSync(join(ROOT, "test/product/console/README.md"), "utf8").split("\n");
  const row = rows.find((line) => line.startsWith(`| ${name} |`)) ?? "";
  return row
    .split("|")
    .slice(2, 2 + WAYS.length)
    .map(Number);
}

/** An empty folder outside the checkout, on a machine with chosen tools and the command `stet`. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "../../../../deploy/packages/places.ts";
import { runCommand } from "../../../../deploy/packages/run-command.ts";
import { prepareMachine, type Tool } from "../../newcomer/machine.ts";

/** Runs a program in the user's folder, and resolves with what it prints. */
export type Run = (program: string, ...words: string[]) => Promise<string>;

export async function inUserFolder(
  tools: readonly Tool[],
  use: (folder: string, run: Run) => Promise<void>,
  stet = join(ROOT, "src", "cli", "launcher.js"),
): Promise<void> {
  const machine = mkdtempSync(join(tmpdir(), "stet-library-"));
  try {
    const [programs, folder] = [join(machine, "programs"), join(machine, "project")];
    const variables = await prepareMachine(tools, programs);
    symlinkSync(stet, join(programs, "stet"));
    mkdirSync(folder);
    await use(folder, (program, ...words) => runCommand(program, words, { folder, variables }));
  } finally {
    rmSync(machine, { recursive: true });
  }
}

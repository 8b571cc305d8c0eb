/** What every installed package has to do, whichever way it came. */
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Command, NodeProcess } from "#fixtures/node-process";
import { callFirst, count } from "./first-calls.ts";
import { checkNewProjects } from "./library/new-projects.ts";

/** A package that is there. */
export interface Installed {
  /** What starts `stet`. */
  readonly command: Command;
  /** The folder that the command sees as `/`, if it is not that of this machine. */
  readonly root?: string;
  /** Leaves the folder empty. */
  remove(): Promise<void>;
}

/** Installs it into an empty folder, uses it, and removes it. @throws Error if it does not work */
export async function tryInstalled(
  install: (folder: string) => Promise<Installed>,
  port: number,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "stet-package-"));
  try {
    const installed = await install(folder);
    await useServer(installed.command, port);
    await checkNewProjects(installed.command, installed.root);
    await installed.remove();
    const rest = readdirSync(folder);
    if (rest.length > 0) throw new Error(`${rest.join(", ")} stayed behind`);
  } finally {
    if (existsSync(folder)) rmSync(folder, { recursive: true });
  }
}

async function useServer(command: Command, port: number): Promise<void> {
  const node = await NodeProcess.start({ wrap: () => [...command, "server"] });
  try {
    await callFirst(node, port);
    await node.end();
    if (node.exitCode !== 0) {
      throw new Error(`it ended with ${node.exitCode}: ${node.log.slice(-1_000)}`);
    }
    node.spawn();
    await node.whenReady();
    await count(node, 2);
  } finally {
    await node.dispose();
  }
}

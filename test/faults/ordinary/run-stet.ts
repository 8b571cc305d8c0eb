/** Commands of operators, as they type them. */
import { execFile } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import type { NodeProcess } from "#fixtures/node-process";

/** How a command ended. */
export interface CommandResult {
  readonly exitCode: number;
  /** All that it printed. */
  readonly text: string;
}

const LAUNCHER = fileURLToPath(new URL("../../../src/cli/launcher.js", import.meta.url));

/** Runs `stet` with some words; against a node, if there is one. */
export function runStet(
  node: NodeProcess | undefined,
  ...words: readonly string[]
): Promise<CommandResult> {
  const address = node === undefined ? {} : { STET_ADDRESS: node.node };
  return runCommand([process.execPath, LAUNCHER, ...words], address);
}

/** Runs a command with an environment of its own. */
export function runCommand(
  [file, ...words]: readonly [string, ...string[]],
  variables: Readonly<Record<string, string>>,
): Promise<CommandResult> {
  const env = { PATH: process.env["PATH"] ?? "", ...variables };
  return new Promise((resolve) => {
    execFile(file, words, { env }, (error, output, errors) => {
      const exitCode = error === null ? 0 : Number(error.code ?? 1);
      resolve({ exitCode, text: output + errors });
    });
  });
}

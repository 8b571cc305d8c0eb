import { type StdioOptions, spawnSync } from "node:child_process";

export type Environment = Readonly<Record<string, string | undefined>>;

const INSTALL_MINUTES_MAX = 30;

/** Runs a command of a package manager. Returns why it has failed, or undefined if it has not. */
export function runInstaller(
  [program = "", ...parameters]: readonly string[],
  place: { readonly cwd: string; readonly env: Environment; readonly stdio: StdioOptions },
): string | undefined {
  const timeout = INSTALL_MINUTES_MAX * 60_000;
  const { error, status, signal } = spawnSync(program, parameters, { ...place, timeout });
  if (status === 0) return undefined;
  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  if (code === "ENOENT") return `there is no ${program} on this machine`;
  return error?.message ?? `it ended with ${signal ?? `code ${status}`}`;
}

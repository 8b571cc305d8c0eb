/** The server as it was at an earlier revision. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { UsageError } from "../../fixtures/usage-error.ts";

const REPOSITORY = join(import.meta.dirname, "../../..");
const BUILD_FOLDER = join(REPOSITORY, ".build");

/** A build in a folder of its own; whoever made it disposes of it. */
export interface OldBuild {
  /** Short name of the commit. */
  readonly commit: string;
  /** Where the built server is. */
  readonly folder: string;
  dispose(): void;
}

/**
 * Builds a revision with its own Node and packages, since its RocksDB has to open what ours wrote.
 *
 * @throws UsageError when there is no such revision
 */
export function buildRevision(revision: string): OldBuild {
  const commit = findCommit(revision);
  mkdirSync(BUILD_FOLDER, { recursive: true });
  const sources = mkdtempSync(join(BUILD_FOLDER, `upgrade-${commit}-`));
  const dispose = (): void => rmSync(sources, { recursive: true, force: true });
  try {
    const archive = execFileSync("git", ["-C", REPOSITORY, "archive", commit], {
      maxBuffer: Number.POSITIVE_INFINITY,
    });
    execFileSync("tar", ["-x", "-C", sources], { input: archive });
    execFileSync("make", ["-s", "-C", sources, "setup"], {
      // A make around this one would hand its own flags and targets down.
      env: { ...process.env, MAKEFLAGS: undefined, MAKELEVEL: undefined, ARGS: undefined },
      stdio: ["ignore", "ignore", "inherit"],
    });
  } catch (error) {
    dispose();
    throw error;
  }
  return { commit, folder: join(sources, ".build"), dispose };
}

/** Returns the short name of a revision's commit. @throws UsageError */
export function findCommit(revision: string): string {
  const question = ["rev-parse", "--short", "--verify", "--quiet", `${revision}^{commit}`];
  try {
    return execFileSync("git", ["-C", REPOSITORY, ...question], { encoding: "utf8" }).trim();
  } catch {
    throw new UsageError(`There is no revision "${revision}" in this repository`);
  }
}

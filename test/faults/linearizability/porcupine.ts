/** Builds and runs the Go program in `porcupine/`, which gives a second opinion on histories. */
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { UsageError } from "../../fixtures/usage-error.ts";
import type { History } from "./history.ts";

const SOURCES = join(import.meta.dirname, "porcupine");
const PROGRAM = join(import.meta.dirname, "../../../.build/porcupine");

/** The first build downloads the pinned module. @throws UsageError if Go is missing */
export function buildPorcupine(): void {
  if (spawnSync("go", ["version"]).error !== undefined) {
    throw new UsageError("--porcupine needs Go: install Go 1.27 or later, and put go on the PATH");
  }
  execFileSync("go", ["-C", SOURCES, "build", "-o", PROGRAM, "."], { stdio: "inherit" });
}

/** Returns "Ok", "Illegal" or, after a timeout, "Unknown" for each history. */
export function runPorcupine(histories: readonly History[]): readonly string[] {
  const input = JSON.stringify(histories);
  const maxBuffer = Number.POSITIVE_INFINITY;
  return JSON.parse(execFileSync(PROGRAM, { input, encoding: "utf8", maxBuffer }));
}

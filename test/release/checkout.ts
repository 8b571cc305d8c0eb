/** A clean clone of one revision, in which the gate runs its targets. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { UsageError } from "#fixtures/usage-error";

/** This limit only ends hangs. The longest row takes 100 minutes. */
const TIME_LIMIT = "2h";
const EXIT_TIMED_OUT = 124;
/** These variables would make a target run less, rewrite its expectations, or try another build. */
const NOT_INHERITED = [
  /^(MAKE|MFLAGS$|STET_|RESTATE_|CONFORMANCE_|ORACLE_|VITEST)/,
  /(^|_)(CALLS|CALLS_PER_KEY|RUNS|SEEDS)$/,
  /^(ARGS|FROM|KIND|OBJECTS|ORDERS|PROPERTY_SEED|REVISION|SECONDS|SEED|TSC_FLAGS|UPDATE)$/,
];

export function git(...words: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync("git", words, { encoding: "utf8" });
  if (status === 0) return stdout.trimEnd();
  throw new UsageError(`git ${words.join(" ")} has failed: ${error?.message ?? stderr.trim()}`);
}

export class Checkout {
  /** It lies outside of the repository, where Node would find the packages of the work tree. */
  readonly folder = mkdtempSync(join(tmpdir(), "stet-release-"));
  readonly #stopped: AbortSignal;

  constructor(revision: string, stopped: AbortSignal) {
    this.#stopped = stopped;
    // Some tests run the build as another user.
    chmodSync(this.folder, 0o755);
    git("clone", "--quiet", "--no-checkout", ".", this.folder);
    git("-C", this.folder, "checkout", "--quiet", "--detach", revision);
  }

  /** Resolves with undefined if make succeeds, and otherwise with how it has failed. */
  async make(words: readonly string[], log: string, niceness = 0): Promise<string | undefined> {
    const inherited = Object.entries(process.env).filter(
      ([name]) => !NOT_INHERITED.some((pattern) => pattern.test(name)),
    );
    const PATH = `${process.env["PATH"]}:${join(this.folder, ".build", "tools")}`;
    // `timeout` passes a signal on to all processes of the target, and `setpriv` has it get one
    // even if the gate is killed.
    const wrappers = `--pdeathsig TERM nice -n ${niceness} timeout --kill-after=30 ${TIME_LIMIT}`;
    const output = openSync(log, "w");
    const child = spawn("setpriv", [...wrappers.split(" "), "make", ...words], {
      cwd: this.folder,
      env: { ...Object.fromEntries(inherited), PATH },
      stdio: ["ignore", output, output],
    });
    closeSync(output);
    const stop = () => child.kill();
    this.#stopped.addEventListener("abort", stop);
    const [code, signal] = await once(child, "exit");
    this.#stopped.removeEventListener("abort", stop);
    if (code === 0) return undefined;
    if (code === EXIT_TIMED_OUT) return `no end within ${TIME_LIMIT}`;
    return code === null ? `ended by ${signal}` : `exit code ${code}`;
  }

  remove(): void {
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

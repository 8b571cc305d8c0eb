// Asks git about the checkout in the current folder.
import { execFileSync } from "node:child_process";
import { lstatSync } from "node:fs";
import { UsageError } from "#fixtures/usage-error";

const SOURCE = /^(src|cluster)\/.*(?<!\.d)\.ts$/;
/** Browsers and users' projects run these files. */
const RUNS_ELSEWHERE = /^src\/(console|cli\/templates)\//;

function git(...words: string[]): string {
  const options = { encoding: "utf8", maxBuffer: 2 ** 30, stdio: "pipe" } as const;
  return execFileSync("git", ["-c", "core.quotePath=false", ...words], options);
}

export function listFiles(...flags: string[]): string[] {
  const files = git("ls-files", "-z", "--exclude-standard", ...flags).split("\0");
  return [...new Set(files)].filter((file) => lstatSync(file, { throwIfNoEntry: false }));
}

/** Returns the first and last line of each addition to the sources, committed or not, by file. */
export function addedLines(base: string): Map<string, [first: number, last: number][]> {
  let fork: string;
  try {
    fork = git("merge-base", "--end-of-options", base, "HEAD").trim();
  } catch {
    throw new UsageError(`--base needs a revision of this repository, not "${base}"`);
  }
  const added = new Map<string, [number, number][]>();
  const format = ["--unified=0", "--no-prefix", "--no-color", "--no-ext-diff", "--find-renames"];
  for (const part of git("diff", ...format, fork, "--", "src", "cluster").split(/^diff /m)) {
    const hunks = [...part.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))?/gm)];
    added.set(
      /^\+\+\+ ([^\t\n]+)/m.exec(part)?.[1] ?? "",
      hunks.map(([, first, count = 1]) => [Number(first), Number(first) + Number(count) - 1]),
    );
  }
  for (const file of listFiles("--others")) added.set(file, [[1, Infinity]]);
  return new Map([...added].filter(([file]) => SOURCE.test(file) && !RUNS_ELSEWHERE.test(file)));
}

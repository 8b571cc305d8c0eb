// The command line of `make mutants`.
import { existsSync } from "node:fs";
import { join, relative } from "node:path";
import { parseArgs } from "node:util";
import { readFlags, UsageError, wholeNumber } from "#fixtures/usage-error";
import { STATE } from "./copy.ts";

export const HELP = `Usage: make mutants BASE=REVISION [SECONDS=N] [SEED=N] [ARGS="options"]

Plants small defects in the lines of src/ and cluster/ that were added since REVISION, committed or
not. It plants one at a time in a copy of the checkout, and lists those that no test finds.

Options:
  --base REVISION     the revision to compare with
  --seconds N         start no defect after N seconds (default: 600, or no limit with --count)
  --count N           try at most N defects
  --seed N            the seed of the sample (default: 1)
  --only PATH,PATH    only defects in these folders or files, or at FILE:LINE or FILE:FIRST-LAST
  --retry ID,ID       only the defects with these ids
  --survivors         only the defects that no test found when they were last tried here
  --tests PATH,PATH   only these test files or folders; the quick way while you write a test
  --defect-seconds N  start no further test file for a defect after N seconds (default: 60)
  --list              print the chosen defects, and run nothing
  --measure PATH,PATH add these test files or folders to the coverage map, and plant nothing
  --map FOLDER        the coverage map, which checkouts can share (default: .stet/mutants/map)
  --help              print this text

Exit code: 0 when the tests find every defect that was tried, 1 when they miss one or fail without
one, 2 for a wrong command line or when there is no defect to try.
`;

export type Options = ReturnType<typeof readOptions>;

export function isWithin(file: string, path: string): boolean {
  return path === "" || file === path || file.startsWith(`${path}/`);
}

function existing(path: string): string {
  if (!existsSync(path)) throw new UsageError(`There is no file or folder "${path}"`);
  return relative(".", path);
}

function readRange(text: string) {
  const [, path = text, first, last = first] = /^(.*):(\d+)(?:-(\d+))?$/.exec(text) ?? [];
  return { path: existing(path), first: Number(first ?? 1), last: Number(last ?? Infinity) };
}

export function readOptions() {
  const options = {
    base: { type: "string" },
    seconds: { type: "string" },
    count: { type: "string" },
    seed: { type: "string", default: "1" },
    only: { type: "string", default: "." },
    retry: { type: "string" },
    survivors: { type: "boolean", default: false },
    tests: { type: "string" },
    "defect-seconds": { type: "string", default: "60" },
    list: { type: "boolean", default: false },
    measure: { type: "string" },
    map: { type: "string", default: join(STATE, "map") },
  } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  const { base, count, seconds = count === undefined ? "600" : undefined } = values;
  if (!base) throw new UsageError("Name a revision, as in: make mutants BASE=main");
  if (values.tests !== undefined && values.measure !== undefined) {
    throw new UsageError("Use either --tests or --measure");
  }
  return {
    base,
    seconds: seconds === undefined ? Infinity : wholeNumber("--seconds", seconds, 1),
    count: count === undefined ? Infinity : wholeNumber("--count", count, 1),
    seed: wholeNumber("--seed", values.seed),
    only: values.only.split(",").map(readRange),
    retry: values.retry?.split(","),
    survivors: values.survivors,
    tests: values.tests?.split(",").map(existing),
    defectSeconds: wholeNumber("--defect-seconds", values["defect-seconds"], 1),
    list: values.list,
    measure: values.measure?.split(",").map(existing),
    map: values.map,
  };
}

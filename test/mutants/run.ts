// `make mutants`: plants small defects in new source lines, and lists those that no test finds.
import { hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { closingLines } from "#fixtures/closing-lines";
import { explainUsage, UsageError } from "#fixtures/usage-error";
import { addedLines, listFiles } from "./checkout.ts";
import { buildCopy, COPY, makeCopy, readIfPresent, STATE } from "./copy.ts";
import { CoverageMap } from "./coverage-map.ts";
import { type Defect, findDefects } from "./defects.ts";
import { Judge, NO_DEFECT, type Run, type Verdict } from "./judge.ts";
import { HELP, isWithin, type Options, readOptions } from "./options.ts";
import { kindOf, orderTests } from "./test-order.ts";
import { runTests } from "./test-run.ts";

const TEST = /^test\/(unit|simulation|integration)\/.*\.test\.ts$/;
const SURVIVORS = join(STATE, "survivors");
/** No test file needs this much CPU time without a defect. */
const CPU_SECONDS_MAX = 900;
const REASON_MAX = 200;

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const brief = (reason: string): string => reason.replace(/\s+/g, " ").slice(0, REASON_MAX);
const label = ({ id, file, line, description }: Defect) => `${id} ${file}:${line}  ${description}`;
const readSurvivors = () => new Set(readIfPresent(SURVIVORS).match(/\w+/g));

/** A run that adds to the map has switches outside of `--only` too, so that later runs profit. */
function readDefects({ base, only, tests, list }: Options) {
  const sources = new Map<string, string>();
  const defects = [...addedLines(base)].flatMap(([file, ranges]) => {
    if ((tests || list) && !only.some(({ path }) => isWithin(file, path))) return [];
    const source = readFileSync(file, "utf8");
    sources.set(file, source);
    return findDefects(file, source).filter(({ line }) =>
      ranges.some(([first, last]) => first <= line && line <= last),
    );
  });
  return { defects, sources };
}

/** The order depends on the seed and the ids alone, so an edit leaves most of a sample as it is. */
function shuffledChoice(defects: readonly Defect[], options: Options): Defect[] {
  const { only, retry, seed } = options;
  const survivors = options.survivors ? readSurvivors() : undefined;
  const within = defects.filter(({ file, line }) =>
    only.some(({ path, first, last }) => isWithin(file, path) && first <= line && line <= last),
  );
  const unknown = retry?.find((id) => !within.some((defect) => defect.id === id));
  if (unknown !== undefined) throw new UsageError(`The chosen lines have no defect "${unknown}"`);
  return within
    .filter(({ id }) => (retry?.includes(id) ?? true) && (survivors?.has(id) ?? true))
    .map((defect) => ({ defect, rank: hash("sha1", `${seed} ${defect.id}`) }))
    .sort((left, right) => (left.rank < right.rank ? -1 : 1))
    .map(({ defect }) => defect);
}

function readTests(paths: readonly string[]): Map<string, string> {
  const all = listFiles("--cached", "--others").filter((file) => TEST.test(file));
  const files = paths.flatMap((path) => {
    const within = all.filter((file) => isWithin(file, path));
    if (within.length > 0) return within;
    throw new UsageError(`"${path}" has no unit, simulation or integration test`);
  });
  return new Map(files.map((file) => [file, readFileSync(file, "utf8")]));
}

/** Each test file that passes adds to the map, with or without a defect. */
function recordingRun(map: CoverageMap, showsFiles: boolean): Run {
  let isBuilt = false;
  /** The bound on CPU time prefers times of this run: the map may come from a faster machine. */
  const ownSeconds = new Map<string, number>();
  return (files, planted, deadline) => {
    if (!isBuilt && files.some((file) => kindOf(file) === "integration")) {
      print("Preparing the server for integration tests");
      buildCopy();
      isBuilt = true;
    }
    return runTests({
      files,
      planted,
      deadline,
      cpuSecondsMax(file) {
        if (planted === NO_DEFECT) return CPU_SECONDS_MAX;
        const least = kindOf(file) === "unit" ? 15 : 90;
        return least + 5 * (ownSeconds.get(file) ?? map.seconds(file) ?? 0);
      },
      onPassed(file, seconds, reached) {
        ownSeconds.set(file, seconds);
        map.record(file, seconds, reached);
        if (showsFiles) print(`${file} reaches ${reached.size} in ${seconds.toFixed(1)} s`);
      },
    });
  };
}

function describe(defect: Defect, verdict: Verdict, map: CoverageMap): string {
  const { foundBy, isReached, untried } = verdict;
  if (foundBy) return `found ${label(defect)}\n    by ${foundBy.file}: ${brief(foundBy.reason)}`;
  const reaching = untried.filter((file) => map.reaches(file, defect.id)).length;
  const line = `${isReached || reaching > 0 ? "SURVIVED" : "UNCOVERED"} ${label(defect)}`;
  if (untried.length === 0) return line;
  const counts = `${reaching} that reach it, ${untried.length - reaching} not measured`;
  return `${line}\n    test files left untried: ${counts}; the first is ${untried[0]}`;
}

function remember({ id }: Defect, { foundBy }: Verdict): void {
  const survivors = readSurvivors();
  if (foundBy === undefined) survivors.add(id);
  else survivors.delete(id);
  writeFileSync(SURVIVORS, [...survivors].join("\n"));
}

function close(passed: number, missed: readonly string[], skips: string[], judge: Judge): number {
  const broken = [...judge.broken].map(
    ([file, reason]) => `FAILED without a defect: ${file}: ${brief(reason)}`,
  );
  const failures = [...missed, ...broken];
  print(["", ...failures].join("\n"));
  process.stdout.write(closingLines({ passed, failed: failures.length }, skips));
  return failures.length === 0 ? 0 : 1;
}

async function main(): Promise<number> {
  if (process.argv.includes("--help")) {
    process.stdout.write(HELP);
    return 0;
  }
  const options = readOptions();
  const end = Date.now() + options.seconds * 1000;
  const { defects, sources } = readDefects(options);
  const choice = shuffledChoice(defects, options);
  const sample = choice.slice(0, options.count);
  const heading = `${choice.length} possible defects since ${options.base}, seed ${options.seed}`;
  if (options.list) {
    const listed = new Set(sample);
    print([...defects.filter((defect) => listed.has(defect)).map(label), heading].join("\n"));
    return 0;
  }
  if (choice.length === 0) {
    const filter = options.survivors
      ? "survivor (an edited line needs --only FILE:LINE)"
      : "defect";
    throw new UsageError(`The chosen source lines added since ${options.base} have no ${filter}`);
  }
  const tests = readTests(options.tests ?? options.measure ?? ["test"]);
  print(heading);
  makeCopy(defects, sources);
  // Named tests are measured afresh, since their author may have changed a fixture.
  const folder = options.tests ? join(COPY, "map") : options.map;
  const ids = defects.map(({ id }) => id);
  const map = new CoverageMap(folder, tests, ids);
  const judge = new Judge(recordingRun(map, options.measure !== undefined), Date.now);
  if (options.measure) {
    const files = [...tests.keys()].filter((file) => !map.hasMeasured(file, sample));
    const { untried } = await judge.try(NO_DEFECT, files, end);
    const skips = untried.filter((file) => !judge.broken.has(file)).map(() => "The time is up.");
    return close(tests.size - untried.length, [], skips, judge);
  }
  if (options.tests && sample.length > 0) await judge.try(NO_DEFECT, [...tests.keys()], end);

  const missed = new Map<Defect, string>();
  let tried = 0;
  for (const defect of sample) {
    if (tried > 0 && Date.now() > end) break;
    const deadline = Date.now() + options.defectSeconds * 1000;
    const files = orderTests(defect, tests, map);
    const verdict = await judge.try(defects.indexOf(defect), files, deadline);
    const text = describe(defect, verdict, map);
    print(`[${++tried}/${sample.length}] ${text}`);
    if (verdict.foundBy === undefined) missed.set(defect, text);
    remember(defect, verdict);
  }
  const skips = sample.slice(tried).map(() => "The time is up.");
  const inSourceOrder = defects.flatMap((defect) => missed.get(defect) ?? []);
  return close(tried - missed.size, inSourceOrder, skips, judge);
}

process.exitCode = await explainUsage(main);

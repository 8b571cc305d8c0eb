// Runs test files in the copy until the first one fails, and watches them for hangs.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { COPY, EVENTS, PLANTED, STATE } from "./copy.ts";
import { kindOf } from "./test-order.ts";

export interface Failure {
  readonly file: string;
  readonly reason: string;
  /** Any other failure, such as a timeout or a crash, may be the machine's fault. */
  readonly isAssertion: boolean;
}

export type TestEvent =
  | { readonly type: "started"; readonly file: string }
  | { readonly type: "passed"; readonly file: string; readonly seconds: number }
  | ({ readonly type: "failed" } & Failure);

export interface TestRun {
  readonly files: readonly string[];
  /** The index of the defect, or -1 for none. */
  readonly planted: number;
  /** No further file runs after this time. */
  readonly deadline: number;
  readonly cpuSecondsMax: (file: string) => number;
  readonly onPassed: (file: string, seconds: number, reached: ReadonlySet<number>) => void;
}

export interface Outcome {
  readonly passed: string[];
  failure: Failure | undefined;
  /** Whether any process has executed the planted defect. */
  isReached: boolean;
}

const VITEST = ["node_modules/vitest/vitest.mjs", "run", "--configLoader=native"];
const LOG = join(STATE, "vitest.log");
const POLL_MS = 2000;
/** A test hangs if its processes sleep at so many polls in a row and use no CPU between them. */
const IDLE_POLLS_MAX = { unit: 6, simulation: 6, integration: 150 };

/** A process that waits for a busy processor or disk does not count as asleep. */
function usageOf(group: number): { cpuSeconds: number; isAsleep: boolean } {
  const everyThread = process.platform === "linux" ? "-AL" : "-A";
  const table = execFileSync("ps", [everyThread, "-o", "pgid,state,time"], { encoding: "utf8" });
  const usage = { cpuSeconds: 0, isAsleep: true };
  for (const row of table.split("\n")) {
    const [id, state = "", time = ""] = row.trim().split(/\s+/);
    if (Number(id) !== group) continue;
    usage.cpuSeconds += time.split(":").reduce((sum, part) => sum * 60 + Number(part), 0);
    usage.isAsleep &&= /^[SIZ]/.test(state);
  }
  return usage;
}

/** Follows the events of one run. A line is a `TestEvent`, or the index of a reached defect. */
class EventReader {
  readonly outcome: Outcome = { passed: [], failure: undefined, isReached: false };
  /** The test file that has started last. */
  current = "";
  readonly #reached = new Map<string, Set<number>>();
  #rest = "";

  read(text: string, run: TestRun): void {
    const lines = (this.#rest + text).split("\n");
    this.#rest = lines.pop() ?? "";
    for (const line of lines) {
      const event = JSON.parse(line) as TestEvent | number;
      if (typeof event === "number") {
        this.#reached.get(this.current)?.add(event);
        this.outcome.isReached ||= event === run.planted;
      } else if (event.type === "started") {
        this.current = event.file;
        this.#reached.set(event.file, new Set());
      } else if (event.type === "failed") {
        this.outcome.failure ??= event;
      } else if (this.outcome.failure === undefined) {
        this.outcome.passed.push(event.file);
        run.onPassed(event.file, event.seconds, this.#reached.get(event.file) ?? new Set());
      }
    }
  }

  fail(reason: string): void {
    this.outcome.failure ??= { file: this.current, reason, isAssertion: false };
  }
}

export async function runTests(run: TestRun): Promise<Outcome> {
  writeFileSync(PLANTED, String(run.planted));
  writeFileSync(join(COPY, "chosen"), run.files.join("\n"));
  // A process that an earlier test has left behind keeps writing to the old file.
  rmSync(EVENTS, { force: true });
  const [events, log] = [openSync(EVENTS, "w+"), openSync(LOG, "w")];
  const { ARGS, MAKEFLAGS, MAKELEVEL, INTEGRATION, ...inherited } = process.env;
  const child = spawn(process.execPath, [...VITEST, "--config=test/mutants/vitest.config.ts"], {
    cwd: COPY,
    detached: true,
    stdio: ["ignore", log, log],
    env: {
      ...inherited,
      VITEST_MAX_WORKERS: "1",
      MUTANTS_PID: String(process.pid),
      NODE_COMPILE_CACHE: join(STATE, "compiled"),
    },
  });
  const group = Number(child.pid);
  const reader = new EventReader();
  let isStopped = false;
  const stop = (): void => {
    isStopped = true;
    try {
      process.kill(-group, "SIGKILL");
    } catch {
      // All processes of the group have ended.
    }
  };
  let [cpuAtStart, cpuBefore, idlePolls] = [0, 0, 0];
  const timer = setInterval(() => {
    const before = reader.current;
    reader.read(readFileSync(events, "utf8"), run);
    const file = reader.current;
    if (file === "") return;
    const { cpuSeconds, isAsleep } = usageOf(group);
    idlePolls = file === before && isAsleep && cpuSeconds === cpuBefore ? idlePolls + 1 : 0;
    cpuBefore = cpuSeconds;
    if (file !== before) {
      cpuAtStart = cpuSeconds;
      const { passed, failure } = reader.outcome;
      const isOver = failure !== undefined || (passed.length > 0 && Date.now() > run.deadline);
      // A single file gets the time to stop what it has started.
      if (isOver && run.files.length > 1) stop();
    }
    const spins = cpuSeconds - cpuAtStart > run.cpuSecondsMax(file);
    if (spins || idlePolls > IDLE_POLLS_MAX[kindOf(file)]) {
      reader.fail(spins ? "it computes without end" : "it waits without end");
      stop();
    }
  }, POLL_MS);
  const [code, signal] = await once(child, "exit");
  clearInterval(timer);
  reader.read(readFileSync(events, "utf8"), run);
  if (code !== 0 && !isStopped) reader.fail(`vitest ends with ${signal ?? code}`);
  stop();
  for (const descriptor of [events, log]) closeSync(descriptor);
  if (reader.current === "") throw new Error(`Vitest ran no test:\n${readFileSync(LOG, "utf8")}`);
  return reader.outcome;
}

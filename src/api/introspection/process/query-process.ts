import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import { getPriority, setPriority } from "node:os";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { operatingSystem } from "#async/operating-system";
import type { FromWorker, ToWorker, WorkerSettings } from "../queries/worker-protocol.ts";
import { Channel } from "./channel.ts";

/** Why a query process has ended by itself. */
export interface ProcessEnd {
  /** `memory` and `stalled` are what its watchdog says. */
  readonly cause: "memory" | "stalled" | "failure";
  /** For the log. */
  readonly detail: string;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** What the process is started with, and whom it tells. */
export interface QueryProcessOptions {
  readonly url: URL;
  readonly settings: WorkerSettings;
  /** The node's own; the process gets only the variables that it needs to run. */
  readonly environment: Environment;
  readonly onMessage: (message: FromWorker) => void;
  /** Not called after `stop`. */
  readonly onEnd: (end: ProcessEnd) => void;
}

/**
 * Where libraries and temporary files are, and how memory is allocated. Other variables may hold
 * the node's secrets, and options such as `--inspect` in `NODE_OPTIONS` are meant for the node.
 */
const NEEDED_VARIABLES =
  /^(?:(?:DY)?LD_\w+|NIX_LD\w*|GLIBC_TUNABLES|MALLOC_\w+|NODE_ICU_DATA|TMPDIR|TE?MP)$/;
export const QUERY_PROCESS_FLAGS = [
  // The JavaScript heap, in MiB. When it is full, the process ends.
  "--max-old-space-size=512",
  // Each half of the young generation. V8 would grow it to 64 MiB, which gains the index nothing.
  "--min-semi-space-size=8",
  "--max-semi-space-size=8",
  "--disable-sigusr1",
];
/** One for each statement and list that may run at a time, and some for the index. */
const POOL_THREADS = 16;
/** When CPU is short, each thread gets a third of what a thread of the node gets. */
const NICENESS = 5;
const NICENESS_MAX = 19;
/** The end of what the process has printed. */
const DETAIL_LENGTH_MAX = 4_000;

/**
 * The process that runs SQL, as the node sees it. It holds nothing that could not be made again.
 */
export class QueryProcess {
  readonly #child: ChildProcess;
  readonly #channel: Channel<ToWorker, FromWorker> | undefined;
  readonly #ended = Promise.withResolvers<void>();
  #isOver = false;

  constructor({ url, settings, environment, onMessage, onEnd }: QueryProcessOptions) {
    const words = [...QUERY_PROCESS_FLAGS, fileURLToPath(url), JSON.stringify(settings)];
    const child = spawn(process.execPath, words, {
      env: variablesFor(environment),
      stdio: ["ignore", "ignore", "pipe", "pipe"],
    });
    this.#child = child;
    let printed = "";
    const end = (how: string): void => {
      this.#ended.resolve();
      if (this.#isOver) return;
      this.#isOver = true;
      onEnd({ cause: causeOf(printed), detail: `${how} ${printed}`.trim() });
    };
    child.on("error", (error) => end(error.message));
    child.on("close", (code, signal) => end(signal ?? `exit code ${code}`));
    // It could not be started, as the error will say.
    if (child.pid === undefined) return;
    const [, , errors, socket] = child.stdio as unknown as [null, null, Socket, Socket];
    errors.on("data", (bytes: Buffer) => {
      printed = `${printed}${bytes}`.slice(-DETAIL_LENGTH_MAX);
    });
    this.#channel = new Channel(socket, (message: FromWorker) => {
      if (!this.#isOver) onMessage(message);
    });
    // A node that has nothing else to do does not wait for it.
    for (const handle of [child, errors, socket]) handle.unref();
    stepBack(child.pid);
  }

  post(message: ToWorker): void {
    this.#channel?.send(message);
  }

  /** 0 once it has ended, and where the system does not tell; Linux does. */
  residentBytes(): number {
    const { pid } = this.#child;
    return (pid && operatingSystem.residentBytesOf(pid)) ?? 0;
  }

  /** Kills the process; resolves when it has let go of its files and its memory. */
  async stop(): Promise<void> {
    this.#isOver = true;
    this.#child.ref();
    this.#child.once("exit", () => this.#ended.resolve());
    if (!this.#child.kill("SIGKILL")) this.#ended.resolve();
    await this.#ended.promise;
  }
}

function variablesFor(environment: Environment): Environment {
  const needed = Object.entries(environment).filter(([name]) => NEEDED_VARIABLES.test(name));
  return {
    ...Object.fromEntries(needed),
    UV_THREADPOOL_SIZE: `${POOL_THREADS}`,
    // An editor may run tests, and so a test server, with its own executable.
    ELECTRON_RUN_AS_NODE: "1",
  };
}

function causeOf(printed: string): ProcessEnd["cause"] {
  if (/^watchdog: memory$|heap out of memory/m.test(printed)) return "memory";
  return /^watchdog: stalled$/m.test(printed) ? "stalled" : "failure";
}

/** Where calls and statements want the same core, calls have it. Later threads inherit this. */
function stepBack(processId: number): void {
  try {
    setPriority(processId, Math.min(NICENESS_MAX, getPriority() + NICENESS));
  } catch {
    // It has ended already, or the system shares the cores as it likes.
  }
}

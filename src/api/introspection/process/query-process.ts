import { type ChildProcess, spawn } from "node:child_process";
import type { Socket } from "node:net";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { lowerPriority, operatingSystem } from "#async/operating-system";
import type {
  FromQueryProcess,
  QueryProcessSettings,
  ToQueryProcess,
} from "../queries/worker-protocol.ts";
import { QueryProcessChannel } from "./channel.ts";

/** Describes why a query process ended without being stopped. */
export interface QueryProcessCrash {
  /**
   * `memory` if the watchdog or V8 hit a memory limit, `stalled` if the watchdog found the main
   * thread blocked, otherwise `failure`.
   */
  readonly cause: "memory" | "stalled" | "failure";
  /** The exit status and the last output of the process, for the log. */
  readonly detail: string;
}

export type ProcessEnvironment = Readonly<Record<string, string | undefined>>;

/** The settings and callbacks with which the node starts a query process. */
export interface QueryProcessOptions {
  readonly url: URL;
  readonly settings: QueryProcessSettings;
  /** The node's environment. The process gets only the variables that it needs to run. */
  readonly environment: ProcessEnvironment;
  readonly onMessage: (message: FromQueryProcess) => void;
  /** Called when the process ends on its own, and not after `stop`. */
  readonly onEnd: (end: QueryProcessCrash) => void;
}

/**
 * Variables that locate libraries and temporary files, or tune memory allocation. Other variables
 * may hold the node's secrets, and options such as `--inspect` in `NODE_OPTIONS` are meant for the
 * node.
 */
const NEEDED_VARIABLES =
  /^(?:(?:DY)?LD_\w+|NIX_LD\w*|GLIBC_TUNABLES|MALLOC_\w+|NODE_ICU_DATA|TMPDIR|TE?MP)$/;
export const QUERY_PROCESS_FLAGS = [
  // The JavaScript heap, in MiB. When it is full, the process ends.
  "--max-old-space-size=512",
  // The size of each half of the young generation, in MiB. V8 would grow it to 64 MiB, which does
  // not speed up the index.
  "--min-semi-space-size=8",
  "--max-semi-space-size=8",
  "--disable-sigusr1",
];
/**
 * The size of the process's thread pool: one thread for each statement and list query that may run
 * concurrently, and some for the SQL index.
 */
const POOL_THREADS = 16;
/**
 * The nice value that the query process adds. When CPU is short, each of its threads gets a third
 * of what a thread of the node gets. Threads that start later inherit the value.
 */
const NICENESS = 5;
/** The number of characters that are kept from the end of the process's error output. */
const DETAIL_LENGTH_MAX = 4_000;

/**
 * The node's handle on the child process that runs SQL. All state of that process can be rebuilt.
 */
export class QueryProcess {
  readonly #child: ChildProcess;
  readonly #channel: QueryProcessChannel<ToQueryProcess, FromQueryProcess> | undefined;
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
    // Without a pid, the process failed to start. The `error` event reports why.
    if (child.pid === undefined) return;
    const [, , errors, socket] = child.stdio as unknown as [null, null, Socket, Socket];
    errors.on("data", (bytes: Buffer) => {
      printed = `${printed}${bytes}`.slice(-DETAIL_LENGTH_MAX);
    });
    this.#channel = new QueryProcessChannel(socket, (message: FromQueryProcess) => {
      if (!this.#isOver) onMessage(message);
    });
    // The child process must not keep the node's event loop alive.
    for (const handle of [child, errors, socket]) handle.unref();
    lowerPriority(child.pid, NICENESS);
  }

  post(message: ToQueryProcess): void {
    this.#channel?.send(message);
  }

  /**
   * Returns the resident memory of the process. Returns 0 after the process has ended, and on
   * systems that do not report the size (Linux does).
   */
  residentBytes(): number {
    const { pid } = this.#child;
    return (pid && operatingSystem.residentBytesOf(pid)) ?? 0;
  }

  /** Kills the process, and resolves when its files and its memory are freed. */
  async stop(): Promise<void> {
    this.#isOver = true;
    this.#child.ref();
    this.#child.once("exit", () => this.#ended.resolve());
    if (!this.#child.kill("SIGKILL")) this.#ended.resolve();
    await this.#ended.promise;
  }
}

function variablesFor(environment: ProcessEnvironment): ProcessEnvironment {
  const needed = Object.entries(environment).filter(([name]) => NEEDED_VARIABLES.test(name));
  return {
    ...Object.fromEntries(needed),
    UV_THREADPOOL_SIZE: `${POOL_THREADS}`,
    // An Electron-based editor may run tests, and so this server, with its own executable. Make
    // that executable behave as Node.
    ELECTRON_RUN_AS_NODE: "1",
  };
}

function causeOf(printed: string): QueryProcessCrash["cause"] {
  if (/^watchdog: memory$|heap out of memory/m.test(printed)) return "memory";
  return /^watchdog: stalled$/m.test(printed) ? "stalled" : "failure";
}

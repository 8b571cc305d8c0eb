/** The user's service, with everything that its command starts. */
import { type ChildProcess, spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { forgetService, noteService } from "./leftover.ts";
import { splitLines } from "./split-lines.ts";

export interface ServiceProcessOptions {
  readonly words: readonly string[];
  readonly folder: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly print: (line: string) => void;
  /** Remembers its process, so that the next start can end it if this one cannot. */
  readonly noteFile: string;
  /** It has ended without being told to. */
  readonly onEnd: (how: string) => void;
}

/** After that, what has not ended is killed: calls go on where they stopped. */
const PATIENCE_MS = 1_000;
const LOOK_MS = 20;

/**
 * Runs in a process group of its own: Ctrl-C of the terminal reaches the node first, which lets the
 * handlers finish, and whatever the command has started ends with it.
 */
export class ServiceProcess {
  readonly #options: ServiceProcessOptions;
  #child: ChildProcess | undefined;
  #isStopping = false;
  #endedAtMs = Infinity;

  constructor(options: ServiceProcessOptions) {
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#child !== undefined && !hasEnded(this.#child);
  }

  /** When it ended without being told to, by `performance.now()`. */
  get endedAtMs(): number {
    return this.#endedAtMs;
  }

  /** Resolves once it runs. @throws Error if there is no such command */
  async start(): Promise<void> {
    const { words, folder, environment, noteFile, print, onEnd } = this.#options;
    const [program = "", ...rest] = words;
    const child = spawn(program, rest, {
      cwd: folder,
      env: environment,
      detached: true,
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const output of [child.stdout, child.stderr]) splitLines(output, print);
    await new Promise<void>((resolve, reject) => {
      child.once("spawn", resolve).once("error", reject);
    });
    this.#child = child;
    this.#endedAtMs = Infinity;
    if (child.pid !== undefined) noteService(noteFile, child.pid);
    child.once("exit", (code, signal) => {
      // What it has left in the background is ended by `stop`.
      if (this.#child !== child || this.#isStopping) return;
      this.#endedAtMs = performance.now();
      onEnd(signal === null ? `exit code ${code}` : signal);
    });
  }

  /** Resolves when nothing of it is left. */
  async stop(): Promise<void> {
    const child = this.#child;
    if (child === undefined) return;
    this.#isStopping = true;
    const giveUpAtMs = performance.now() + PATIENCE_MS;
    signalGroup(child, "SIGTERM");
    while (signalGroup(child, 0) && performance.now() < giveUpAtMs) await sleep(LOOK_MS);
    signalGroup(child, "SIGKILL");
    forgetService(this.#options.noteFile);
    this.#child = undefined;
    this.#isStopping = false;
  }

  /** For the last moment of this process. */
  kill(): void {
    if (this.#child === undefined) return;
    signalGroup(this.#child, "SIGKILL");
    forgetService(this.#options.noteFile);
  }
}

function hasEnded({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode !== null || signalCode !== null;
}

/** False if no process is left in the group. */
function signalGroup(child: ChildProcess, signal: NodeJS.Signals | 0): boolean {
  const { pid } = child;
  // The system gives a number to another process only when the group of that number is empty.
  if (pid === undefined || (hasEnded(child) && isProcess(pid))) return false;
  try {
    return process.kill(-pid, signal);
  } catch {
    return false;
  }
}

function isProcess(id: number): boolean {
  try {
    return process.kill(id, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

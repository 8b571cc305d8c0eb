import { type ChildProcess, spawn } from "node:child_process";
import process from "node:process";
import type { OperatorReplies } from "#cluster";
import type { WorkerPlace } from "./worker.ts";

type Service = keyof OperatorReplies;

/** An IPC message from the parent process to a node. */
type Order =
  | { readonly kind: "stop" }
  | {
      readonly kind: "question";
      readonly id: number;
      readonly service: Service;
      readonly request: object;
    };

/** An IPC message from a node to the parent process. */
type News =
  | { readonly kind: "ready" }
  | { readonly kind: "answer"; readonly id: number; readonly reply: unknown }
  | { readonly kind: "failure"; readonly id: number; readonly reason: string };

/** The exit status of a node's process. */
export interface WorkerEnd {
  readonly exitCode: number | null;
  readonly signal: string | null;
}

const HAS_ENDED = "The node has ended";

/** The parent's handle to the child process of one node. */
export class WorkerProcess {
  /** Resolves when the node is ready to serve calls. */
  readonly ready: Promise<void>;
  readonly ended: Promise<WorkerEnd>;
  readonly #child: ChildProcess;
  #wasReady = false;
  #hasEnded = false;
  readonly #questions = new Map<number, PromiseWithResolvers<unknown>>();
  #lastQuestion = 0;

  /** Spawns this program again with the same arguments, plus the worker's own settings. */
  static start(this: void, worker: WorkerPlace): WorkerProcess {
    const [, program = "", ...words] = process.argv;
    const parameters = [...process.execArgv, program, ...words, "--machine-part"];
    const child = spawn(process.execPath, [...parameters, JSON.stringify(worker)], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      // A terminal signals all processes of its session, but only the parent should get that
      // signal.
      detached: true,
    });
    return new WorkerProcess(child);
  }

  constructor(child: ChildProcess) {
    this.#child = child;
    const ready = Promise.withResolvers<void>();
    const ended = Promise.withResolvers<WorkerEnd>();
    this.ready = ready.promise;
    this.ended = ended.promise;
    child.on("message", (news: News) => {
      if (news.kind === "ready") {
        this.#wasReady = true;
        return ready.resolve();
      }
      const question = this.#questions.get(news.id);
      this.#questions.delete(news.id);
      if (news.kind === "answer") question?.resolve(news.reply);
      else question?.reject(new Error(news.reason));
    });
    const end = (exitCode: number | null, signal: string | null) => {
      this.#hasEnded = true;
      for (const { reject } of this.#questions.values()) reject(new Error(HAS_ENDED));
      ended.resolve({ exitCode, signal });
    };
    child.on("exit", end);
    child.on("error", () => end(1, null));
  }

  get wasReady(): boolean {
    return this.#wasReady;
  }

  /** Requests a graceful shutdown of the node. */
  stop(): void {
    this.#send({ kind: "stop" });
  }

  /**
   * Sends an operator request to the cluster through this node, once the node is ready. Rejects if
   * the node exits first.
   */
  async ask<S extends Service>(service: S, request: object = {}): Promise<OperatorReplies[S]> {
    await Promise.race([this.ready, this.ended]);
    if (this.#hasEnded || !this.#child.connected) throw new Error(HAS_ENDED);
    const question = Promise.withResolvers<unknown>();
    const id = ++this.#lastQuestion;
    this.#questions.set(id, question);
    this.#send({ kind: "question", id, service, request });
    return (await question.promise) as OperatorReplies[S];
  }

  #send(order: Order): void {
    // Send errors are ignored: a child that has just exited needs no message.
    if (this.#child.connected) this.#child.send(order, () => undefined);
  }
}

/** Sends an operator request to the cluster, as the CLI does. */
export type AskCluster = (service: Service, request: object) => Promise<unknown>;

/** A child process's link to the parent process: the counterpart of `WorkerProcess`. */
export class MachineLink {
  /** Resolves when this node is to stop gracefully. */
  readonly stopped: Promise<void>;
  #ask: AskCluster | undefined;

  /** Makes this process exit with its parent, since no other process could stop or replace it. */
  constructor() {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.stopped = promise;
    process.on("disconnect", () => process.exit(1));
    process.on("message", (order: Order) => {
      if (order.kind === "stop") resolve();
      else void this.#answer(order);
    });
    // A service manager may signal every process. The parent also forwards its own stop signal.
    for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => resolve());
    // The parent handles these signals. By default, SIGHUP ends a process and SIGUSR1 opens its
    // debugger.
    for (const signal of ["SIGHUP", "SIGUSR1"] as const) process.on(signal, () => undefined);
  }

  /**
   * Reports to the parent that the node is ready. From then on, `ask` serves the parent's requests.
   */
  open(ask: AskCluster): void {
    this.#ask = ask;
    this.#tell({ kind: "ready" });
  }

  async #answer({ id, service, request }: Extract<Order, { kind: "question" }>): Promise<void> {
    try {
      this.#tell({ kind: "answer", id, reply: await this.#ask?.(service, request) });
    } catch (error) {
      this.#tell({ kind: "failure", id, reason: (error as Error).message });
    }
  }

  #tell(news: News): void {
    // Send errors are ignored: if the parent has just died, `disconnect` ends this process shortly.
    process.send?.(news, () => undefined);
  }
}

import { type ChildProcess, spawn } from "node:child_process";
import process from "node:process";
import type { OperatorReplies } from "#cluster";
import type { WorkerAssignment } from "./worker.ts";

type Service = keyof OperatorReplies;

/** An IPC message from the parent process to a node. */
type ParentMessage =
  | { readonly kind: "stop" }
  | {
      readonly kind: "question";
      readonly id: number;
      readonly service: Service;
      readonly request: object;
    };

/** An IPC message from a node to the parent process. */
type ChildMessage =
  | { readonly kind: "ready" }
  | { readonly kind: "answer"; readonly id: number; readonly reply: unknown }
  | { readonly kind: "failure"; readonly id: number; readonly reason: string };

/** The exit status of a node's process. */
export interface WorkerExit {
  readonly exitCode: number | null;
  readonly signal: string | null;
}

const HAS_ENDED = "The node has ended";

/** The parent's handle to the child process of one node. */
export class WorkerProcess {
  /** Resolves when the node is ready to serve calls. */
  readonly ready: Promise<void>;
  readonly ended: Promise<WorkerExit>;
  readonly #child: ChildProcess;
  #wasReady = false;
  #hasEnded = false;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  #lastRequestId = 0;

  /** Spawns this program again with the same arguments, plus the worker's own settings. */
  static start(this: void, worker: WorkerAssignment): WorkerProcess {
    const [, program = "", ...words] = process.argv;
    const parameters = [...process.execArgv, program, ...words, "--machine-part"];
    const child = spawn(process.execPath, [...parameters, JSON.stringify(worker)], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      // Detach the child, so that a terminal's signals, such as Ctrl-C, reach only the parent.
      detached: true,
    });
    return new WorkerProcess(child);
  }

  constructor(child: ChildProcess) {
    this.#child = child;
    const ready = Promise.withResolvers<void>();
    const ended = Promise.withResolvers<WorkerExit>();
    this.ready = ready.promise;
    this.ended = ended.promise;
    child.on("message", (message: ChildMessage) => {
      if (message.kind === "ready") {
        this.#wasReady = true;
        return ready.resolve();
      }
      const pending = this.#pending.get(message.id);
      this.#pending.delete(message.id);
      if (message.kind === "answer") pending?.resolve(message.reply);
      else pending?.reject(new Error(message.reason));
    });
    const end = (exitCode: number | null, signal: string | null) => {
      this.#hasEnded = true;
      for (const { reject } of this.#pending.values()) reject(new Error(HAS_ENDED));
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
    const pending = Promise.withResolvers<unknown>();
    const id = ++this.#lastRequestId;
    this.#pending.set(id, pending);
    this.#send({ kind: "question", id, service, request });
    return (await pending.promise) as OperatorReplies[S];
  }

  #send(order: ParentMessage): void {
    // Send errors are ignored: a child that has just exited needs no message.
    if (this.#child.connected) this.#child.send(order, () => undefined);
  }
}

/** Sends an operator request to the cluster, as the CLI does. */
export type SendOperatorRequest = (service: Service, request: object) => Promise<unknown>;

/** A child process's link to the parent process: the counterpart of `WorkerProcess`. */
export class ParentProcessLink {
  /** Resolves when this node is to stop gracefully. */
  readonly stopped: Promise<void>;
  #ask: SendOperatorRequest | undefined;

  /** Makes this process exit with its parent, since no other process could stop or replace it. */
  constructor() {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.stopped = promise;
    process.on("disconnect", () => process.exit(1));
    process.on("message", (order: ParentMessage) => {
      if (order.kind === "stop") resolve();
      else void this.#answer(order);
    });
    // Stop gracefully on these signals too, since a service manager may send them to every process
    // and not only to the parent.
    for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => resolve());
    // Ignore these signals, which the parent handles. By default, SIGHUP would end this process and
    // SIGUSR1 would open its debugger.
    for (const signal of ["SIGHUP", "SIGUSR1"] as const) process.on(signal, () => undefined);
  }

  /**
   * Reports to the parent that the node is ready. From then on, `ask` serves the parent's requests.
   */
  open(ask: SendOperatorRequest): void {
    this.#ask = ask;
    this.#sendToParent({ kind: "ready" });
  }

  async #answer({
    id,
    service,
    request,
  }: Extract<ParentMessage, { kind: "question" }>): Promise<void> {
    try {
      this.#sendToParent({ kind: "answer", id, reply: await this.#ask?.(service, request) });
    } catch (error) {
      this.#sendToParent({ kind: "failure", id, reason: (error as Error).message });
    }
  }

  #sendToParent(message: ChildMessage): void {
    // Send errors are ignored: if the parent has just died, `disconnect` ends this process shortly.
    process.send?.(message, () => undefined);
  }
}

/** A client of a whole cluster, as behind a load balancer that only knows who takes connections. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Pace } from "../../fixtures/pace.ts";
import type { Answer, Asker, Question } from "../crash/retrying-client.ts";
import { ClosingConnectionError, RetryingClient } from "../crash/retrying-client.ts";

/** Errors that are kept in words. */
const ERRORS_KEPT_MAX = 20;
const RETRY_DELAY_MS = 40;
/** All nodes refuse: the cluster is gone. */
const REFUSED_MS_MAX = 30_000;
const SERVER_ERROR = 500;

/**
 * Spreads requests over the nodes. A node that refuses the connection has seen nothing, so the next
 * one is asked, and so it is when an idle connection was closed under a request. Whatever else goes
 * wrong is an error that a user would see, and is counted before the request is repeated.
 */
export class NodesClient implements Asker {
  readonly #clients: readonly RetryingClient[];
  readonly #pace: Pace | undefined;
  readonly errors: string[] = [];
  #errorCount = 0;
  #lateCount = 0;
  #turn = 0;
  #isClosed = false;

  /** @param pace delays requests between faults; without it, each is sent at once */
  constructor(addresses: readonly string[], pace?: Pace) {
    this.#pace = pace;
    this.#clients = addresses.map((address) => new RetryingClient(Number(address.split(":")[1])));
  }

  get errorCount(): number {
    return this.#errorCount;
  }

  /** Requests that met an idle connection which the node was closing, and were repeated. */
  get lateCount(): number {
    return this.#lateCount;
  }

  async ask(question: Question): Promise<Answer> {
    await this.#pace?.pause();
    let refusals = 0;
    let giveUpAtMs = performance.now() + REFUSED_MS_MAX;
    while (!this.#isClosed && performance.now() < giveUpAtMs) {
      const node = this.#turn++ % this.#clients.length;
      try {
        const answer = await (this.#clients[node] as RetryingClient).askOnce(question);
        if (answer.status < SERVER_ERROR) return answer;
        this.#countError(question, node, `${answer.status} ${answer.text}`);
      } catch (error) {
        if (isRefusal(error as NodeJS.ErrnoException)) {
          refusals++;
          if (refusals % this.#clients.length === 0) await sleep(RETRY_DELAY_MS);
          continue;
        }
        if (error instanceof ClosingConnectionError) {
          this.#lateCount++;
          continue;
        }
        this.#countError(question, node, String(error));
      }
      giveUpAtMs = performance.now() + REFUSED_MS_MAX;
      await sleep(RETRY_DELAY_MS);
    }
    throw new Error(`Nobody answered ${question.path}`);
  }

  close(): void {
    this.#isClosed = true;
    for (const client of this.#clients) client.close();
  }

  #countError({ path }: Question, node: number, reason: string): void {
    this.#errorCount++;
    if (this.errors.length >= ERRORS_KEPT_MAX) return;
    this.errors.push(`${new Date().toISOString()} node ${node + 1}, ${path}: ${reason}`);
  }
}

/**
 * No connection was made, so nothing was sent. If a port closes between the kernel's handshake and
 * the moment in which the client learns of it, `connect` reports a reset instead of a refusal.
 */
function isRefusal({ code, syscall }: NodeJS.ErrnoException): boolean {
  return code === "ECONNREFUSED" || (code === "ECONNRESET" && syscall === "connect");
}

/** A client that knows all nodes: whoever does not answer is left for the next one. */
import { setTimeout as sleep } from "node:timers/promises";

/** Nodes may be away for a while, one after the other. */
const PATIENCE_MS = 120_000;
const PAUSE_MS = 50;

/** Calls any of the nodes until one has answered; repeats are the same request by their key. */
export class NodesClient {
  readonly #ingresses: readonly string[];
  readonly #attemptMs: number | undefined;
  #next = 0;
  #keys = 0;
  /** Attempts that another one had to follow, by what came back. */
  readonly repeats = new Map<string, number>();

  /** @param attemptMs after that time, a node counts as frozen */
  constructor(ingresses: readonly string[], attemptMs?: number) {
    this.#attemptMs = attemptMs;
    this.#ingresses = ingresses;
  }

  /**
   * Calls a handler and returns the text of its answer.
   *
   * @throws Error when nobody has answered for two minutes, or the answer is a failure
   */
  async call(path: string, body: unknown, headers: Record<string, string> = {}): Promise<string> {
    this.#keys += 1;
    const key = `${process.pid}-${this.#keys}`;
    const init = {
      method: "POST",
      headers: { "content-type": "application/json", "idempotency-key": key, ...headers },
      body: JSON.stringify(body),
    };
    const { status, text } = await this.ask(path, init);
    if (status >= 200 && status < 300) return text;
    throw new Error(`${path} answered ${status}: ${text.slice(0, 300)}`);
  }

  /** Repeats a request while that may help, for up to two minutes or until its signal ends it. */
  async ask(path: string, init: RequestInit): Promise<{ status: number; text: string }> {
    const giveUpAtMs = performance.now() + PATIENCE_MS;
    for (;;) {
      this.#next = (this.#next + 1) % this.#ingresses.length;
      const signals = [init.signal, this.#attemptMs && AbortSignal.timeout(this.#attemptMs)];
      const signal = AbortSignal.any(signals.filter((each) => each instanceof AbortSignal));
      const url = `${this.#ingresses[this.#next]}/${path}`;
      const { status, text } = await send(url, { ...init, signal });
      const isRepeatable = status === 0 || status === 429 || status === 503;
      const isOver = performance.now() > giveUpAtMs || init.signal?.aborted;
      if (!isRepeatable || isOver) return { status, text };
      const reason = status === 0 ? "no answer" : String(status);
      this.repeats.set(reason, (this.repeats.get(reason) ?? 0) + 1);
      await sleep(PAUSE_MS);
    }
  }
}

async function send(url: string, init: RequestInit): Promise<{ status: number; text: string }> {
  try {
    const response = await fetch(url, init);
    return { status: response.status, text: await response.text() };
  } catch (error) {
    return { status: 0, text: String(error) };
  }
}

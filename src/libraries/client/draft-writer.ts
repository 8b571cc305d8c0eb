/** Sends the messages of one run of a step to its draft: in order, in batches, and exactly once. */
import { backoffMs } from "#async/backoff";
import { sleep } from "#async/sleep";
import { shortScheduler } from "#async/timers";
import { errorMessage } from "#base/error-message";
import { utf8Length } from "#base/utf8";
import type { IngressUrl } from "./ingress-url.ts";
import { STATE_HEADER } from "./running-steps.ts";

/** Half of what a node, or nginx, takes in one request by default. */
const BATCH_BYTES_MAX = 512 * 1024;
/**
 * The usual time between two requests. A request costs far more than a message, and text that grows
 * ten times a second looks continuous.
 */
const BATCH_INTERVAL_MS = 100;
const QUEUED_BYTES_MAX = 16 * 1024 * 1024;
/** The request timeout. It exceeds the 30 s that a node waits for a leader before it refuses. */
const REQUEST_MS_MAX = 35_000;
/**
 * The retry policy for appends. It outlasts a server restart of about 20 s, so that the step need
 * not repeat its work, such as a call to an LLM.
 */
const RETRIES = { count: 14, firstMs: 50, maxMs: 2_000 };
/** A busy node answers 429. The step waits some ten minutes for room, as it would for a timeout. */
const BUSY_RETRIES_MAX = 300;
const REASON_CHARACTERS_MAX = 300;
/**
 * The HTTP statuses that make `begin` fail terminally: the writer has ended, or its stream is gone
 * or full. A 401 is not terminal: it means that the configured address leads to another cluster,
 * which an operator can fix.
 */
const FINAL_FOR_BEGIN = [403, 404, 409, 413];
/** Terminal statuses for an append: a message is invalid or too large. */
const FINAL_FOR_APPEND = [400, 413];

/** A refusal that every further run of the step would get as well. */
export class FinalRefusal extends Error {}

interface HttpResult {
  /** The HTTP status, or 0 if no response arrived. */
  readonly status: number;
  readonly text: string;
}

export class DraftWriter {
  /** Aborts when the run ends or fails. Its reason is the first failure. */
  readonly signal: AbortSignal;
  /** The number of messages appended so far. */
  count = 0;
  readonly #ingress: IngressUrl;
  readonly #onState: (state: string | null) => void;
  readonly #ending = new AbortController();
  readonly #queue: { readonly json: string; readonly bytes: number }[] = [];
  #queuedBytes = 0;
  #batchBytesMax = BATCH_BYTES_MAX;
  #path = "";
  #sequence = 0;
  #sending: Promise<void> | undefined;
  #flushCount = 0;
  #waitsForRoom = true;
  #endPause: (() => void) | undefined;

  /** @param onState gets what each answer says about the attempt */
  constructor(ingress: IngressUrl, signal: AbortSignal, onState: (state: string | null) => void) {
    this.#onState = onState;
    this.#ingress = ingress;
    this.signal = AbortSignal.any([signal, this.#ending.signal]);
  }

  /**
   * Begins a draft and returns its id. It does not retry a failed request: the step has done no
   * work yet, so retrying the whole step costs nothing.
   */
  async begin(path: string, headers = {}): Promise<string> {
    const answer = await this.#post(path, "{}", headers);
    const { id, path: own } = membersOf(answer);
    if (typeof id !== "string" || typeof own !== "string") {
      throw this.#failureOf(answer, FINAL_FOR_BEGIN);
    }
    this.#path = own;
    return id;
  }

  readonly append = (message: unknown): void => {
    this.signal.throwIfAborted();
    const json: string | undefined = JSON.stringify(message);
    if (json === undefined) throw new TypeError("A message of a stream must be a JSON value");
    if (this.#queuedBytes > QUEUED_BYTES_MAX) {
      const bound = `At most ${QUEUED_BYTES_MAX} bytes of messages can wait for Stet`;
      throw new Error(`${bound}: await flush() between appends`);
    }
    const bytes = utf8Length(json) + 1;
    this.#queue.push({ json, bytes });
    this.#queuedBytes += bytes;
    this.count++;
    if (this.#isUrgent) this.#endPause?.();
    this.#sending ??= this.#sendAll();
  };

  readonly flush = async (): Promise<void> => {
    this.#flushCount++;
    this.#endPause?.();
    while (this.#sending !== undefined) await this.#sending;
    this.#flushCount--;
    this.signal.throwIfAborted();
  };

  /**
   * Sends the messages of a run that has failed, if it can. It does not wait long for a busy node,
   * since a timeout before the failure is recorded would repeat the step. Never rejects.
   */
  async flushAfterFailure(): Promise<void> {
    this.#waitsForRoom = false;
    await this.flush().catch(() => undefined);
  }

  end(): void {
    this.#ending.abort(new Error("This run of the step has ended, and its draft takes no more"));
    this.#endPause?.();
  }

  /** True if somebody waits for the queue, or if it holds more than one batch. */
  get #isUrgent(): boolean {
    return this.#flushCount > 0 || this.#queuedBytes > this.#batchBytesMax;
  }

  /**
   * Sends the queue with one request in flight at a time. The first request leaves at once. Each
   * further one begins an interval after the last, with the messages queued meanwhile.
   */
  async #sendAll(): Promise<void> {
    try {
      // A model's first token often comes right behind a message that announces it.
      await this.#pause(0);
      while (this.#queue.length > 0) {
        await Promise.all([this.#sendBatch(), this.#pause(BATCH_INTERVAL_MS)]);
      }
    } catch (error) {
      this.#ending.abort(error);
    }
    this.#sending = undefined;
  }

  /** Waits for the delay, or until the queue becomes urgent. */
  async #pause(delayMs: number): Promise<void> {
    if (this.#isUrgent) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = shortScheduler.after(delayMs, resolve);
    this.#endPause = resolve;
    await promise;
    timer.cancel();
  }

  async #sendBatch(): Promise<void> {
    const batch: string[] = [];
    let bytes = 0;
    for (const message of this.#queue) {
      if (batch.length > 0 && bytes + message.bytes > this.#batchBytesMax) break;
      batch.push(message.json);
      bytes += message.bytes;
    }
    const answer = await this.#deliver(`[${batch.join(",")}]`);
    if (answer.status === 413 && batch.length > 1) {
      // Send smaller batches, since the server's `streams.max-append-size` may be below the batch
      // size.
      this.#batchBytesMax = bytes / 2;
      return;
    }
    if (answer.status < 200 || answer.status > 299) throw this.#failureOf(answer, FINAL_FOR_APPEND);
    this.#sequence++;
    this.#queue.splice(0, batch.length);
    this.#queuedBytes -= bytes;
  }

  /**
   * Sends a batch, with retries. The producer headers let Stet deduplicate a batch whose response
   * was lost.
   */
  async #deliver(body: string): Promise<HttpResult> {
    const sequence = `${this.#sequence}`;
    const headers = { "producer-id": "step", "producer-epoch": "0", "producer-seq": sequence };
    for (let retries = 0, failures = 0; ; retries++) {
      const answer = await this.#post(this.#path, body, headers);
      const mayPass = [0, 408, 429].includes(answer.status) || answer.status >= 500;
      if (answer.status !== 429 || !this.#waitsForRoom) failures++;
      if (!mayPass || failures > RETRIES.count || retries === BUSY_RETRIES_MAX) return answer;
      await sleep(shortScheduler, backoffMs(RETRIES, retries), this.signal);
    }
  }

  async #post(path: string, body: string, headers = {}): Promise<HttpResult> {
    const late = new AbortController();
    const timer = shortScheduler.after(REQUEST_MS_MAX, () =>
      late.abort(new Error(`no answer in ${REQUEST_MS_MAX / 1_000} s`)),
    );
    try {
      const response = await fetch(this.#ingress.url + path, {
        method: "POST",
        headers: { "content-type": "application/json", ...headers },
        body,
        signal: AbortSignal.any([this.signal, late.signal]),
      });
      const text = await response.text();
      this.#onState(response.headers.get(STATE_HEADER));
      return { status: response.status, text };
    } catch (error) {
      this.signal.throwIfAborted();
      return { status: 0, text: errorMessage((error as Error).cause ?? error) };
    } finally {
      timer.cancel();
    }
  }

  /**
   * Builds the error for a failed request. Only Stet's own refusal is terminal, since an operator
   * can fix a wrong address or a proxy. Other servers' responses are not quoted, since they may
   * echo the path with its token.
   */
  #failureOf(answer: HttpResult, finalStatuses: readonly number[]): Error {
    const { status, text } = answer;
    const { url, remedy } = this.#ingress;
    if (status === 0) return new Error(`The step cannot reach Stet at ${url}: ${text}. ${remedy}`);
    const { source, message } = membersOf(answer);
    if (source !== "ingress") {
      const problem = `${url} answers the step with ${status}, and not as Stet's ingress`;
      return new Error(`${problem}. ${remedy}`);
    }
    const reason = `Stet refuses the step: ${String(message).slice(0, REASON_CHARACTERS_MAX)}`;
    return finalStatuses.includes(status) ? new FinalRefusal(reason) : new Error(reason);
  }
}

function membersOf({ text }: HttpResult): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** The users of one event. They go through the balancer, and note what becomes of each call. */
import { once, setMaxListeners } from "node:events";
import { Agent, type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { text as readText } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { Site } from "./site.ts";
import { bearer } from "./tokens.ts";

/** Calls are stuck after this long in which no step ran and no call ended. Retries wait 15 s. */
const STUCK_AFTER_MS = 30_000;
/** This bounds the wait for calls that keep running steps without ever ending. */
const WAIT_MS_MAX = 600_000;
const RESEND_PAUSE_MS = 200;
/** The client closes an idle connection before a server does, so that no request meets that. */
const agent = new Agent({ keepAlive: true, timeout: 4_000 });

export interface Request {
  readonly method?: string;
  readonly body?: unknown;
  readonly idempotencyKey?: string;
  /** Without this member, the backend sends its own token. Undefined sends none. */
  readonly token?: string | undefined;
  readonly signal?: AbortSignal;
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

export class Client {
  readonly site: Site;
  /** These calls have begun, in this order. */
  readonly calls: string[] = [];
  /** This many requests were sent again because a node had crashed. */
  resent = 0;
  /** These calls ended with an error or a wrong result. */
  readonly lost: string[] = [];
  readonly stuck: string[] = [];
  readonly #open = new Set<string>();
  readonly #users = new Set<Promise<void>>();
  #giveUp = new AbortController();
  #lastEndMs = 0;

  constructor(site: Site) {
    this.site = site;
  }

  /** These calls have begun and not ended. */
  get open(): readonly string[] {
    return [...this.#open];
  }

  /** Starts a user, who makes one call after the other and leaves after the first bad one. */
  start(user: () => Promise<unknown>): void {
    const done = user().then(
      () => {},
      (error: unknown) => {
        if (!(error instanceof NotedError)) this.lost.push(String(error));
      },
    );
    this.#users.add(done);
    void done.then(() => this.#users.delete(done));
  }

  /**
   * Counts `work` as the call of this name. The call is lost if `work` throws, or if the ledger has
   * no finished run of one of its steps.
   */
  async track(call: string, steps: readonly string[], work: () => Promise<void>): Promise<void> {
    const { signal } = this.#giveUp;
    this.calls.push(call);
    this.#open.add(call);
    try {
      await work();
      const done = this.site.ledger.runsOf(call).filter(({ end }) => end?.kind === "done");
      const missing = steps.find((step) => !done.some((run) => run.step === step));
      if (missing !== undefined) throw new Error(`it has ended without its step "${missing}"`);
    } catch (error) {
      if (!signal.aborted) this.lost.push(`${call}: ${(error as Error).message.slice(0, 400)}`);
      throw new NotedError();
    } finally {
      this.#open.delete(call);
      this.#lastEndMs = Date.now();
    }
  }

  /** Sends a request once. Only while a node is lost does it send it again, with the same key. */
  async send(path: string, given: Request = {}): Promise<Answer> {
    const options = { token: this.site.tokens?.backend, ...given };
    const signal = options.signal ?? this.#giveUp.signal;
    setMaxListeners(0, signal);
    for (;;) {
      const hadLostNode = this.site.hasLostNode;
      const answer = await exchange(path, options, signal).catch((error: Error) => error);
      const isBroken = answer instanceof Error || [502, 503, 504].includes(answer.status);
      if (!isBroken || !(hadLostNode || this.site.hasLostNode)) {
        if (answer instanceof Error) throw answer;
        return answer;
      }
      await sleep(RESEND_PAUSE_MS, undefined, { signal });
      this.resent += 1;
    }
  }

  /** Like `send`, but returns the JSON of a success. @throws Error after any other answer */
  async json(path: string, options: Request = {}): Promise<unknown> {
    const { status, text } = await this.send(path, options);
    if (status >= 300) throw new Error(`${status} ${text}`);
    return text === "" ? undefined : JSON.parse(text);
  }

  /** Waits as a user does. It throws once the user's call counts as stuck. */
  pause(ms: number): Promise<void> {
    return sleep(ms, undefined, { signal: this.#giveUp.signal });
  }

  /** Sends nothing, and waits until all users are done or their calls are stuck. */
  async waitInSilence(): Promise<void> {
    const { ledger } = this.site;
    const startMs = Date.now();
    for (; this.#users.size > 0; await sleep(200)) {
      const isBusy = ledger.running().length > 0;
      const quietMs = Date.now() - Math.max(startMs, ledger.lastMs, this.#lastEndMs);
      if ((!isBusy && quietMs > STUCK_AFTER_MS) || Date.now() - startMs > WAIT_MS_MAX) break;
    }
    for (const call of this.#open) {
      const run = ledger.runsOf(call).at(-1);
      const where = run && `step "${run.step}" on ${run.worker} via ${run.node}`;
      this.stuck.push(`${call}: ${run ? `${where} (${run.end?.kind ?? "cut off"})` : "no step"}`);
    }
    this.#giveUp.abort();
    await Promise.all(this.#users);
    this.#giveUp = new AbortController();
  }
}

/** Ends a user whose call is already counted as lost or stuck. */
class NotedError extends Error {}

async function exchange(path: string, options: Request, signal: AbortSignal): Promise<Answer> {
  const { method = "POST", body, idempotencyKey, token } = options;
  const headers = {
    ...bearer(token),
    ...((body !== undefined || method === "PUT") && { "content-type": "application/json" }),
    ...(idempotencyKey !== undefined && { "idempotency-key": idempotencyKey }),
  };
  const sent = request(new URL(path, "http://stet:8080"), { method, headers, agent, signal });
  // An error after the headers also ends the response, which reports it.
  sent.on("error", () => {}).end(JSON.stringify(body));
  const [answer] = (await once(sent, "response")) as [IncomingMessage];
  return { status: answer.statusCode ?? 0, headers: answer.headers, text: await readText(answer) };
}

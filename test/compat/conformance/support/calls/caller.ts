/** What clients can ask of a server, whatever they speak; answers have the form of HTTP. */

import type { Answer, HttpClient, SendOptions } from "../http.ts";

/** How an awakeable ends. */
export type Outcome = { readonly value: unknown } | { readonly failure: string };

/** An invocation by its id, or by what its caller knows of it. */
export type Subject =
  | string
  | { readonly workflow: string; readonly key: string }
  | {
      readonly service: string;
      readonly key?: string;
      readonly handler: string;
      readonly idempotencyKey: string;
    };

/** A client of handlers. */
export interface Caller {
  /** Calls `Service/handler`, `Object/key/handler`, or a path below `/restate`. */
  call(target: string, input?: unknown, options?: SendOptions): Promise<Answer>;
  /** Waits for the result of an invocation. */
  attach(subject: Subject): Promise<Answer>;
  /** The result of an invocation if it has one. */
  output(subject: Subject): Promise<Answer>;
  /** Ends the wait for an awakeable. */
  complete(awakeable: string, outcome: Outcome): Promise<Answer>;
  close(): void;
}

/** Calls over HTTP. */
export class HttpCaller implements Caller {
  readonly #client: HttpClient;

  constructor(client: HttpClient) {
    this.#client = client;
  }

  call(target: string, input?: unknown, options: SendOptions = {}): Promise<Answer> {
    const path = target.startsWith("/") ? target : `/${target}`;
    return this.#client.post(path, input === undefined ? options : { ...options, json: input });
  }

  attach(subject: Subject): Promise<Answer> {
    return this.#client.get(`${pathOf(subject)}/attach`);
  }

  output(subject: Subject): Promise<Answer> {
    return this.#client.get(`${pathOf(subject)}/output`);
  }

  complete(awakeable: string, outcome: Outcome): Promise<Answer> {
    const path = `/restate/awakeables/${awakeable}`;
    if ("value" in outcome) return this.#client.post(`${path}/resolve`, { json: outcome.value });
    const headers = { "content-type": "text/plain" };
    return this.#client.post(`${path}/reject`, { body: outcome.failure, headers });
  }

  close(): void {
    this.#client.close();
  }
}

function pathOf(subject: Subject): string {
  if (typeof subject === "string") return `/restate/invocation/${subject}`;
  if ("workflow" in subject) return `/restate/workflow/${subject.workflow}/${subject.key}`;
  const { service, key, handler, idempotencyKey } = subject;
  const target = key === undefined ? [service, handler] : [service, key, handler];
  return ["/restate/invocation", ...target, idempotencyKey].join("/");
}

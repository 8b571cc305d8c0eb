import { Abandonable } from "#base/abandonable";
import {
  deriveInvocationId,
  type InvocationId,
  type InvocationResult,
  NOT_FOUND,
} from "#core/model/index";
import type { SimRandom } from "../sim-random.ts";
import type { SimWorld } from "../sim-world.ts";
import { targetOf } from "./sim-handlers.ts";
import type { SimLedger } from "./sim-ledger.ts";
import type { HttpAnswer, HttpRequest } from "./sim-ports.ts";
import type { SimServer } from "./sim-server.ts";

/** A call of a handler. */
export interface SimCall {
  /** `service/handler`. */
  readonly name: string;
  readonly key?: string | undefined;
  readonly input?: unknown;
  readonly idempotencyKey?: string | undefined;
  readonly delayMs?: number | undefined;
}

/** What came of a call. */
export interface CallOutcome {
  readonly id: InvocationId;
  /** Undefined for a send. */
  readonly result: InvocationResult | undefined;
}

/** Nobody knows whether a request that must not be repeated was carried out. */
export class UnknownOutcome extends Error {}

/** What a caller works with. */
export interface CallerEnvironment {
  readonly world: SimWorld;
  readonly ledger: SimLedger;
  servers(): readonly SimServer[];
}

interface SchedulePage {
  readonly schedules: readonly { readonly state: string }[];
  readonly next_page: string | null;
}

const TOO_MANY_REQUESTS = 429;
const SERVER_ERRORS = 500;

/** The HTTP client of a simulated client: asks one node after the other until one answers. */
export class SimCaller {
  readonly #environment: CallerEnvironment;
  readonly #random: SimRandom;
  /** Requests that were answered. */
  answeredCount = 0;
  /** What it is waiting for, for people. */
  doing = "";

  constructor(environment: CallerEnvironment, random: SimRandom) {
    this.#environment = environment;
    this.#random = random;
  }

  /** The id that an invocation will have, where the call determines it. */
  idOf({ name, key, idempotencyKey }: SimCall): InvocationId | undefined {
    return deriveInvocationId({ target: targetOf(name, key), idempotencyKey });
  }

  /** Calls a handler through the ingress, or sends without waiting for it. */
  async invoke(call: SimCall, mode: "call" | "send"): Promise<CallOutcome> {
    const { name, key, input, idempotencyKey, delayMs } = call;
    const [service, handler] = name.split("/");
    const target = [service, ...(key === undefined ? [] : [key]), handler].join("/");
    const delay = delayMs === undefined ? "" : `?delay=${delayMs}ms`;
    const expected = this.idOf(call);
    const answer = await this.request(
      {
        port: "ingress",
        method: "POST",
        path: `/${target}${mode === "send" ? "/send" : ""}${delay}`,
        headers: idempotencyKey === undefined ? {} : { "idempotency-key": idempotencyKey },
        json: input,
      },
      expected === undefined,
    );
    const id = (answer.headers.get("x-restate-id") ?? "") as InvocationId;
    if (expected !== undefined && id !== expected) {
      this.#environment.ledger.violate(`The call of ${expected} is answered by ${id}`);
    }
    if (expected === undefined) this.#environment.ledger.passing.add(id);
    const result = mode === "call" ? this.#resultOf(answer, id) : undefined;
    const isFine = mode === "call" ? result !== undefined : answer.status === 202;
    if (!isFine) this.#refused(target, answer);
    return { id, result };
  }

  /** Waits for the end of an invocation, or asks for it; undefined if there is no result. */
  async resultOf(
    id: InvocationId,
    mode: "attach" | "output",
  ): Promise<InvocationResult | undefined> {
    const path = `/restate/invocation/${id}/${mode}`;
    return this.#resultOf(await this.request({ port: "ingress", method: "GET", path }), id);
  }

  /** Lets an operator change an invocation; returns what the admin API answers. */
  async operate(id: InvocationId, operation: string): Promise<unknown> {
    const path = `/invocations/${id}/${operation}`;
    const answer = await this.request({ port: "admin", method: "PATCH", path });
    return answer.status === 200 && answer.body.length > 0 ? jsonOf(answer) : undefined;
  }

  /** Lets an operator enter an input or a result; returns the answer, unless it is a refusal. */
  async enter<T>(
    id: InvocationId,
    how: "complete" | "rerun",
    json: object,
  ): Promise<T | undefined> {
    const path = `/stet/invocations/${id}/${how}`;
    const answer = await this.request({ port: "admin", method: "POST", path, json });
    return answer.status === 200 ? (jsonOf(answer) as T) : undefined;
  }

  /** Registers the deployment under one of its addresses, anew if it is known there. */
  async register(host: string): Promise<void> {
    const json = { uri: `http://${host}:9080`, force: true };
    const request = { port: "admin", method: "POST", path: "/deployments", json } as const;
    const answer = await this.request(request);
    if (answer.status > 299) this.#refused("the registration", answer);
  }

  /** Sends a request such as `GET /subscriptions` to the admin API; rejects with a refusal. */
  async administer<Answer>(line: string, json?: object): Promise<Answer> {
    const [method = "", path = ""] = line.split(" ");
    const answer = await this.request({ port: "admin", method, path, json } as HttpRequest);
    if (answer.status > 299) throw new Error(new TextDecoder().decode(answer.body));
    return (answer.body.length > 0 ? jsonOf(answer) : undefined) as Answer;
  }

  /** Creates the schedules of a set, or finds them as they are to be. */
  async putSchedules(set: string, schedules: readonly object[]): Promise<void> {
    const request = { method: "PUT", path: `/stet/schedule-sets/${set}`, json: { schedules } };
    const answer = await this.request({ port: "admin", ...request });
    if (answer.status > 299) this.#refused(`schedules ${set}`, answer);
  }

  /** States of all schedules. */
  async scheduleStates(): Promise<readonly string[]> {
    const states: string[] = [];
    for (let after: string | null = ""; after !== null;) {
      const path = `/stet/schedules?limit=1000${after === "" ? "" : `&after=${after}`}`;
      const page = jsonOf(await this.request({ port: "admin", method: "GET", path }));
      const { schedules, next_page } = page as SchedulePage;
      states.push(...schedules.map(({ state }) => state));
      after = next_page;
    }
    return states;
  }

  #resultOf(answer: HttpAnswer, id: InvocationId): InvocationResult | undefined {
    const { status, headers, body } = answer;
    const result = ((): InvocationResult | undefined => {
      if (status === 200) return { kind: "success", value: body };
      if (headers.get("x-restate-error-source") !== "invocation") return undefined;
      const { code, message } = jsonOf(answer) as { code: number; message: string };
      // The answer to those who attach to what is not there.
      if (code === NOT_FOUND.code && message === NOT_FOUND.message) return undefined;
      return { kind: "failure", failure: { ...NOT_FOUND, code, message } };
    })();
    if (result !== undefined) this.#environment.ledger.noteResult(id, textOf(result));
    return result;
  }

  #refused(what: string, { status, body }: HttpAnswer): void {
    const text = new TextDecoder().decode(body);
    this.#environment.ledger.violate(`A node refuses ${what}: ${status} ${text}`);
  }

  /** Asks until there is an answer, unless that could do something twice. */
  async request(request: HttpRequest, isOnce = false): Promise<HttpAnswer> {
    this.doing = `${request.method} ${request.path}`;
    for (;;) {
      const open = this.#environment.servers().filter(({ isOpen }) => isOpen);
      if (open.length > 0) {
        const answer = await this.#ask(this.#random.pick(open), request);
        if (answer !== undefined) {
          this.answeredCount++;
          return answer;
        }
        if (isOnce) throw new UnknownOutcome();
      }
      await this.pause(this.#random.between(50, 500));
    }
  }

  /** The answer of a node; undefined when it cannot tell, or takes too long. */
  async #ask(server: SimServer, request: HttpRequest): Promise<HttpAnswer | undefined> {
    const timeoutMs = this.#random.between(500, 20_000);
    const { promise: isLate, resolve: giveUp } = Promise.withResolvers<undefined>();
    const client = new Abandonable();
    const { run } = server;
    const timer = this.#environment.world.after(timeoutMs, () => {
      giveUp(undefined);
      // Nobody is there to hear it any more when the process has ended.
      if (server.run === run) client.abandon();
    });
    const answer = await Promise.race([server.ask({ ...request, client }), isLate]);
    timer.cancel();
    if (answer === undefined || answer.status === TOO_MANY_REQUESTS) return undefined;
    const isResult = answer.headers.get("x-restate-error-source") === "invocation";
    return answer.status < SERVER_ERRORS || isResult ? answer : undefined;
  }

  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#environment.world.after(delayMs, resolve);
    });
  }
}

function jsonOf({ body }: HttpAnswer): unknown {
  return JSON.parse(new TextDecoder().decode(body));
}

/** A result, to be compared. */
export function textOf(result: InvocationResult): string {
  if (result.kind === "success") return `success ${new TextDecoder().decode(result.value)}`;
  return `failure ${result.failure.code} ${result.failure.message}`;
}

/** Receives the webhooks of one cluster after the other, and holds them to `docs/events.md`. */
import { createHmac } from "node:crypto";
import {
  type RequestStream,
  type StreamHandlers,
  TransportError,
  type TransportRequest,
} from "#runtime/invoker/transport/transport";
import type { Receiver } from "../nodes/sim-deployment.ts";
import { SimRandom } from "../sim-random.ts";
import type { SimProcess } from "../sim-world.ts";
import { DOOMED, type Entry } from "./notes.ts";

/** The event of a rule. */
interface Notice {
  readonly data: { readonly rule: string; readonly scope?: string; readonly result?: unknown };
}

export class WebhookReceiver implements Receiver {
  readonly path = "/hooks";
  readonly violations: string[] = [];
  /** One in so many requests fails, half of them after the event was accepted; 0 for none. */
  failOneIn = 0;
  /** Each request has to be signed with one of them. */
  secrets: readonly string[] = [];
  /** Every node knows that the key of the doomed scope is destroyed. */
  isDestroyed = false;
  /** Accepted events that were accepted before. */
  repeatCount = 0;
  readonly #random: SimRandom;
  /** What each id has said, also in requests that failed. */
  #said = new Map<string, string>();
  #accepted = new Set<string>();
  /** By list and sender: how many positions have arrived. */
  #reached = new Map<string, number>();

  constructor(seed: number) {
    this.#random = new SimRandom(seed);
  }

  get eventCount(): number {
    return this.#accepted.size;
  }

  /** What is known now, for another future. */
  fork(): WebhookReceiver {
    const copy = new WebhookReceiver(this.#accepted.size);
    copy.#said = new Map(this.#said);
    copy.#accepted = new Set(this.#accepted);
    copy.#reached = new Map(this.#reached);
    return copy;
  }

  open(process: SimProcess, request: TransportRequest, handlers: StreamHandlers): RequestStream {
    const fate = this.failOneIn > 0 && this.#random.oneIn(this.failOneIn) ? this.#failure() : "ok";
    const answer = process.after(this.#random.between(1, 30), () => {
      if (fate === "lost") return handlers.onError(new TransportError("CONNECTION_LOST", "lost"));
      handlers.onHead(fate === "ok" ? 204 : 503, new Map());
      handlers.onEnd();
    });
    return {
      ...{ bufferedBytes: 0, end() {}, pauseReading() {}, resumeReading() {} },
      reset: () => answer.cancel(),
      write: (bytes) => {
        const body = Buffer.from(bytes as Uint8Array).toString();
        if (process.isAlive) this.#take(new Map(request.headers), body, fate !== "refused");
        return true;
      },
    };
  }

  /**
   * Throws unless the due events have arrived, and no repeat has had an id of its own.
   *
   * @param due bodies, or a rule and a result; equal events as often as they were sent
   * @param possible the same for all that any cluster may have sent; others are sent once
   */
  check(due: readonly unknown[], possible: readonly unknown[]): void {
    const [needed, allowed] = [countsOf(due), countsOf(possible)];
    const ids = Map.groupBy(this.#said.keys(), (id) => this.#said.get(id) as string);
    for (const [said, count] of needed) {
      const arrived = ids.get(said)?.filter((id) => this.#accepted.has(id)).length ?? 0;
      if (arrived < count) throw new Error(`${arrived} of ${count} events ${said} have arrived`);
    }
    for (const [said, all] of ids) {
      if (said.includes(DOOMED) || all.length <= (allowed.get(said) ?? 1)) continue;
      throw new Error(`A repeat of the event ${said} has a new id: ${all.join(", ")}`);
    }
  }

  #failure(): "refused" | "lost" {
    return this.#random.pick(["refused", "lost"] as const);
  }

  #take(headers: ReadonlyMap<string, string>, body: string, isAccepted: boolean): void {
    const id = headers.get("webhook-id") ?? "";
    const signed = `${id}.${headers.get("webhook-timestamp")}.${body}`;
    const signatures = headers.get("webhook-signature") ?? "";
    if (!this.secrets.some((secret) => signatures.includes(signatureOf(secret, signed)))) {
      this.violations.push(`The event ${body} is not signed with the present secret`);
    }
    const event = JSON.parse(body) as Notice | Partial<Entry>;
    // Times and ids of invocations may differ in a repeat.
    const { rule, scope, result } = "data" in event ? event.data : { rule: "", result: event };
    const said = JSON.stringify(rule === "" ? event : [rule, result ?? `failure in ${scope}`]);
    const before = this.#said.get(id) ?? said;
    if (before !== said) this.violations.push(`The events ${before} and ${said} share an id`);
    this.#said.set(id, said);
    const { list = "", position } = (result ?? {}) as Partial<Entry>;
    if (list.startsWith(DOOMED)) {
      if (this.isDestroyed) this.violations.push(`A destroyed scope has sent ${body}`);
    } else if (position !== undefined) {
      const reached = this.#reached.get(`${rule} ${list}`) ?? 0;
      if (position > reached) this.violations.push(`The event ${said} has overtaken another one`);
      if (position === reached && isAccepted) this.#reached.set(`${rule} ${list}`, reached + 1);
    }
    if (!isAccepted) return;
    if (this.#accepted.has(id)) this.repeatCount++;
    this.#accepted.add(id);
  }
}

function signatureOf(secret: string, text: string): string {
  const key = Buffer.from(secret.slice("whsec_".length), "base64");
  return `v1,${createHmac("sha256", key).update(text).digest("base64")}`;
}

function countsOf(events: readonly unknown[]): ReadonlyMap<string, number> {
  const groups = Map.groupBy(events, (event) => JSON.stringify(event));
  return new Map([...groups].map(([said, { length }]) => [said, length]));
}

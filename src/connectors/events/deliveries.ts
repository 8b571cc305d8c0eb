/**
 * Makes delivery attempts for events: selects the receiver and secrets, and decides between a retry
 * and a dead letter.
 */

import type { Clock, Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import { revealHeaders, type Secret } from "#base/secret";
import type { KafkaSender } from "#connectors/kafka/index";
import { hasCode } from "#core/errors/index";
import { DEAD_LETTER_RESPONSE_KEY, failureOf } from "#core/model/index";
import type { Transport } from "#runtime/invoker/index";
import { createDeliveryTransport, type DeliveryOutcome } from "./delivery-transport.ts";
import {
  type EventDestination,
  type EventsDocument,
  findDestination,
  type KafkaEventReceiver,
  unexpiredSecrets,
  type Webhook,
} from "./events-document.ts";
import type { DeliveryFailure, OutgoingEvent } from "./outgoing-event.ts";
import { type EventRetryState, nextRetryDelayMs } from "./retry.ts";
import { postWebhook } from "./webhook.ts";

/** The outcome of one delivery attempt, for metrics. */
export interface DeliveryAttemptReport {
  readonly destination: string;
  readonly outcome: DeliveryOutcome["kind"];
  readonly durationMs: number;
  readonly ageMs: number;
}

export interface DeliveryOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly kafka: KafkaSender;
  /** Opens a connection pool that obeys the node's allowed addresses, proxies and trust anchors. */
  connect(origin: string): Transport;
  onAttempt(report: DeliveryAttemptReport): void;
}

export class EventDeliverer {
  readonly #options: DeliveryOptions;
  readonly #document: () => EventsDocument;
  /**
   * One connection pool per destination, so that no destination can use up another's connections.
   */
  readonly #pools = new Map<string, { readonly url: Secret; readonly transport: Transport }>();

  constructor(options: DeliveryOptions, document: () => EventsDocument) {
    this.#options = options;
    this.#document = document;
  }

  /** Returns the transport through which the invoker delivers a destination's events. */
  transportTo(name: string): Transport {
    return createDeliveryTransport((event, progress, signal) =>
      this.#attempt(findDestination(this.#document(), name), event, { progress, signal }),
    );
  }

  /**
   * Closes the connection pools of webhooks that are no longer in `destinations`, or whose URL has
   * changed. Deliveries that this interrupts are retried.
   */
  async retain(destinations: readonly EventDestination[]): Promise<void> {
    const unused = [...this.#pools].filter(([name, { url }]) => {
      const receiver = destinations.find((each) => each.name === name)?.receiver;
      return receiver?.type !== "webhook" || receiver.url.reveal() !== url.reveal();
    });
    for (const [name] of unused) this.#pools.delete(name);
    await Promise.all(unused.map(([, { transport }]) => transport.close()));
  }

  async #attempt(
    destination: EventDestination,
    event: OutgoingEvent,
    { progress, signal }: { readonly progress: EventRetryState; readonly signal: AbortSignal },
  ): Promise<DeliveryOutcome> {
    const { clock, random, onAttempt } = this.#options;
    const { name, receiver, timeoutMs } = destination;
    const startMs = clock.monotonicMs();
    const refusal = await (receiver.type === "kafka"
      ? this.#produce(receiver, event)
      : this.#post({ ...receiver, name, timeoutMs }, event, signal));
    const durationMs = clock.monotonicMs() - startMs;
    const ageMs = progress.ageMs + durationMs;
    let outcome: DeliveryOutcome = { kind: "delivered" };
    if (refusal !== undefined) {
      const failure = failureOf(refusal.code, `Not delivered to '${name}': ${refusal.message}`);
      const delayMs = nextRetryDelayMs(refusal, { ...progress, ageMs }, destination, random);
      // Put the receiver's response body into the failure's metadata. That is visible only in the
      // journal, which requires permission to read payloads.
      const metadata = refusal.answer
        ? [[DEAD_LETTER_RESPONSE_KEY, refusal.answer] as const]
        : undefined;
      outcome =
        delayMs === undefined
          ? { kind: "dead_letter", failure: { ...failure, metadata } }
          : { kind: "retried", failure, delayMs };
    }
    if (!signal.aborted) onAttempt({ destination: name, outcome: outcome.kind, durationMs, ageMs });
    return outcome;
  }

  #post(
    webhook: Webhook & Pick<EventDestination, "name" | "timeoutMs">,
    event: OutgoingEvent,
    signal: AbortSignal,
  ): Promise<DeliveryFailure | undefined> {
    const { clock, connect } = this.#options;
    const { name, timeoutMs } = webhook;
    const url = new URL(webhook.url.reveal());
    const transport = this.#pools.get(name)?.transport ?? connect(url.origin);
    this.#pools.set(name, { url: webhook.url, transport });
    const headers = revealHeaders(webhook.headers);
    const secrets = unexpiredSecrets(webhook, clock.nowMs()).map(({ text }) => text.reveal());
    const attempt = { transport, url, headers, secrets, timeoutMs, signal };
    return postWebhook(event, attempt, this.#options);
  }

  async #produce(
    { cluster, topic }: KafkaEventReceiver,
    { id, key, headers, body }: OutgoingEvent,
  ): Promise<DeliveryFailure | undefined> {
    const fields = { ...Object.fromEntries(headers), "stet-event-id": id };
    try {
      await this.#options.kafka.send(cluster, topic, [{ key, value: body, headers: fields }]);
      return undefined;
    } catch (error) {
      const isFinal = hasCode(error, "KAFKA_MESSAGE_REFUSED");
      return { code: isFinal ? 413 : 503, message: (error as Error).message, isFinal };
    }
  }
}

import { type InvocationRequest, shortenText } from "#core/model/index";
import { HandlerCache, type HandlerEntry } from "#runtime/calls/handler-cache";
import type { CallEntryPoint } from "#runtime/calls/ways-in";
import type { SchemaView } from "#runtime/schema/index";
import { handlerNotFound, IngressError, serviceNotFound } from "#runtime/submit/ingress-error";
import { parseSink, SINK_WILDCARD, type SubscriptionTarget } from "./sink.ts";
import type { PoisonRecord, StreamRecord, Subscription } from "./source.ts";
import { requestOfRecord, type SourceCallContext } from "./source-call.ts";

/** Error messages are truncated, because they may quote the record. */
const MESSAGE_LENGTH_MAX = 1_000;

export interface RecordCallBuilderOptions extends SourceCallContext {
  schema(): SchemaView;
}

/** Finds the handler for each record of a subscription, and builds the call. */
export class RecordCallBuilder {
  readonly #subscription: Subscription;
  readonly #wayIn: CallEntryPoint;
  readonly #sink: SubscriptionTarget;
  readonly #options: RecordCallBuilderOptions;
  readonly #handlers: HandlerCache;

  constructor(
    subscription: Subscription,
    wayIn: CallEntryPoint,
    options: RecordCallBuilderOptions,
  ) {
    this.#wayIn = wayIn;
    this.#subscription = subscription;
    this.#sink = parseSink(subscription.sink);
    this.#options = options;
    this.#handlers = new HandlerCache(() => options.schema());
  }

  /**
   * Returns the call for a record, or a `PoisonRecord` if the record itself is invalid.
   *
   * @throws Error while the sink is unusable, so that no record can become a call
   */
  read(record: StreamRecord): InvocationRequest | PoisonRecord {
    const { id: subscriptionId, sinkType } = this.#subscription;
    const sinkEntry = sinkType === undefined ? undefined : this.#sinkEntry();
    try {
      const target = this.#targetOf(record);
      const entry = sinkEntry ?? this.#find(target);
      const isChosen = this.#sink.service !== SINK_WILDCARD;
      const call = { subscriptionId, wayIn: this.#wayIn, entry, record, isChosen };
      return requestOfRecord(call, this.#options);
    } catch (error) {
      if (!(error instanceof IngressError)) throw error;
      const message = shortenText(error.message, MESSAGE_LENGTH_MAX);
      return { offset: record.offset, code: error.code, message };
    }
  }

  #targetOf({ target = this.#sink }: StreamRecord): SubscriptionTarget {
    const { service, handler } = this.#sink;
    const fitsService = service === SINK_WILDCARD || service === target.service;
    if (fitsService && (handler === SINK_WILDCARD || handler === target.handler)) return target;
    throw new IngressError(
      "INVALID_ARGUMENT",
      `the subscription may only call ${service}/${handler}, ` +
        `not ${target.service}/${target.handler}`,
    );
  }

  #find({ service, handler }: SubscriptionTarget): HandlerEntry {
    const found = this.#handlers.service(service);
    if (found === undefined) throw serviceNotFound(service);
    const entry = this.#handlers.handler(found, handler);
    if (entry === undefined) throw handlerNotFound(service, handler);
    return entry;
  }

  #sinkEntry(): HandlerEntry {
    const { service, handler } = this.#sink;
    const found = this.#handlers.service(service);
    const entry = found && this.#handlers.handler(found, handler);
    if (entry === undefined || entry.deprecatedDeployment !== undefined) {
      throw new Error(`The sink ${service}/${handler} has no usable deployment. Register one`);
    }
    // Refuse if the service has changed between keyed and unkeyed: a record would then map to a
    // different partition, where its offset would not be deduplicated.
    const hadKeys = this.#subscription.sinkType !== "service";
    if (hadKeys === (entry.plainTarget.serviceType !== "service")) return entry;
    throw new Error(
      `The type of ${service} has changed to ${entry.plainTarget.serviceType}. ` +
        "Register it as it was, or seek or recreate the subscription",
    );
  }
}

/** The span type of this folder, and the fields that all spans of an invocation share. */
import {
  formatTarget,
  hideSignedTokens,
  type InvocationId,
  type InvocationTarget,
  type SpanReference,
  shortenText,
} from "#core/model/index";

export type Attributes = Readonly<Record<string, string | number | boolean>>;

export interface SpanEvent {
  readonly name: string;
  readonly timeMs: number;
  readonly attributes: Attributes;
}

/** A span that has ended. Times are milliseconds since the Unix epoch, with fractions. */
export interface Span {
  /**
   * The instrumentation scope: `services` for spans that Restate also has, and `stet` for the rest.
   */
  readonly scope: "services" | "stet";
  readonly name: string;
  readonly kind?: "server" | "consumer";
  readonly traceId: string;
  readonly traceState: string;
  readonly spanId: string;
  readonly parentId: string | undefined;
  readonly link?: SpanReference | undefined;
  readonly startMs: number;
  readonly endMs: number;
  readonly attributes: Attributes;
  readonly events?: readonly SpanEvent[];
  readonly droppedEvents?: number;
  readonly status?: "ok" | { readonly error: string } | undefined;
}

/** An invocation that is sampled. */
export interface TracedInvocation {
  readonly traceId: string;
  readonly traceState: string;
  /** The id of the span `invocation-start`, which is the parent of the invocation's other spans. */
  readonly startId: string;
  /** The id of the parent span of `invocation-start`. */
  readonly callerId: string | undefined;
  readonly link: SpanReference | undefined;
  /** The service and handler, without the key. It is used in span names. */
  readonly title: string;
  readonly attributes: Attributes;
}

/** Limits user-supplied keys, names and messages, which may have any length. */
const TEXT_LENGTH_MAX = 1_000;

/** Prepares user text for a span: hides signed tokens, truncates it, and makes it valid UTF-8. */
export function clipUserText(given: string): string {
  const text = hideSignedTokens(given);
  // Copy the text, because a slice would keep all of a long string alive in the queue.
  return text.length <= TEXT_LENGTH_MAX
    ? text.toWellFormed()
    : Buffer.from(shortenText(text, TEXT_LENGTH_MAX)).toString();
}

export function spanTargetName(target: InvocationTarget): string {
  return formatTarget(target.key === undefined ? target : { ...target, key: "{key}" });
}

export function invocationSpanAttributes(id: InvocationId, target: InvocationTarget): Attributes {
  return {
    "rpc.service": target.service,
    "rpc.method": target.handler,
    "restate.invocation.id": id,
    "restate.invocation.target": clipUserText(formatTarget(target)),
  };
}

type OwnFields = Omit<Span, "traceId" | "traceState" | "parentId" | "attributes">;

/** Builds a span of an invocation. Its parent is `invocation-start`, unless `own` names another. */
export function buildInvocationSpan(
  { traceId, traceState, startId, attributes }: TracedInvocation,
  own: OwnFields & Partial<Pick<Span, "parentId" | "attributes">>,
): Span {
  const all = own.attributes === undefined ? attributes : { ...attributes, ...own.attributes };
  return { traceId, traceState, parentId: startId, ...own, attributes: all };
}

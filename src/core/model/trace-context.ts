/**
 * The trace context of an invocation, as one text: a W3C `traceparent`, then optionally a line with
 * the `tracestate`, then optionally a line with the `traceparent` of a span to link to. The state
 * machine only copies it.
 */

/** Names a span. Ids are hexadecimal. */
export interface SpanReference {
  readonly traceId: string;
  readonly spanId: string;
  readonly isSampled: boolean;
}

export interface TraceContext extends SpanReference {
  /** The W3C `tracestate`; empty if there is none. */
  readonly state: string;
  /**
   * The span that sent the invocation as a one-way call. If set, the invocation starts a new trace
   * that links to this span, and has no parent.
   */
  readonly link?: SpanReference | undefined;
}

const TRACE_PARENT = /^(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;
const TRACE_PARENT_LENGTH = 55;
/** The length of `tracestate` that the W3C requires every system to propagate. */
const STATE_LENGTH_MAX = 512;
const PRINTABLE = /^[\x20-\x7e]+$/;

/**
 * Builds the stored trace context from the headers `traceparent` and `tracestate`. Returns
 * undefined if `parent` is invalid.
 */
export function traceContextOf(parent: string, state: string): string | undefined {
  if (!TRACE_PARENT.test(parent)) return undefined;
  if (!PRINTABLE.test(state)) return parent;
  // Shorten a long `tracestate` by dropping whole entries from its end, where the oldest are.
  const isLong = state.length > STATE_LENGTH_MAX;
  const kept = isLong
    ? state.slice(0, Math.max(0, state.lastIndexOf(",", STATE_LENGTH_MAX)))
    : state;
  return kept === "" ? parent : `${parent}\n${kept}`;
}

/** Returns only the `traceparent`, which is all that earlier versions understand. */
export function traceParentIn(context: string): string {
  return context.slice(0, TRACE_PARENT_LENGTH);
}

export function traceIdIn(context: string): string {
  return context.slice(3, 35);
}

/**
 * Returns the headers that propagate a context. They use version 00, the only one that Stet
 * supports.
 */
export function traceHeadersOf(context: string): (readonly [name: string, value: string])[] {
  const [parent = "", state] =
    context.length > TRACE_PARENT_LENGTH ? context.split("\n") : [context];
  if (!TRACE_PARENT.test(parent)) return [];
  const header = [
    "traceparent",
    parent.startsWith("00") ? parent : `00${parent.slice(2)}`,
  ] as const;
  return state ? [header, ["tracestate", state]] : [header];
}

/** Reads the sampled flag without parsing the rest. */
export function isTraceSampled(context: string): boolean {
  return Number.parseInt(context.charAt(TRACE_PARENT_LENGTH - 1), 16) % 2 === 1;
}

export function parseTraceContext(context: string): TraceContext {
  const [parent = "", state = "", link] = context.split("\n");
  return { ...referenceIn(parent), state, link: link ? referenceIn(link) : undefined };
}

export function formatTraceContext(context: TraceContext): string {
  const { state, link } = context;
  const parent = formatReference(context);
  if (link !== undefined) return `${parent}\n${state}\n${formatReference(link)}`;
  return state === "" ? parent : `${parent}\n${state}`;
}

function referenceIn(parent: string): SpanReference {
  return {
    traceId: traceIdIn(parent),
    spanId: parent.slice(36, 52),
    isSampled: isTraceSampled(parent),
  };
}

function formatReference({ traceId, spanId, isSampled }: SpanReference): string {
  return `00-${traceId}-${spanId}-${isSampled ? "01" : "00"}`;
}

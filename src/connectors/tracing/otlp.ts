/** Encodes spans as OTLP, with the serializers of OpenTelemetry's SDK. */
import { JsonTraceSerializer, ProtobufTraceSerializer } from "@opentelemetry/otlp-transformer";
import type { SpanReference } from "#core/model/index";
import type { Attributes, Span } from "./span.ts";

type SdkSpan = Parameters<typeof ProtobufTraceSerializer.serializeRequest>[0][number];
type SdkContext = ReturnType<SdkSpan["spanContext"]>;

const SCOPES = { services: { name: "services" }, stet: { name: "stet" } } as const;
const KINDS = { internal: 0, server: 1, consumer: 4 } as const;
const STATUS_CODES = { unset: 0, ok: 1, error: 2 } as const;

export interface OtlpCodec {
  encode(spans: readonly Span[]): Uint8Array;
  /** Returns how many spans the collector has rejected, according to its response. */
  countRejected(answer: Uint8Array): number;
}

export function createOtlpCodec(isJson: boolean, attributes: Attributes): OtlpCodec {
  const serializer = isJson ? JsonTraceSerializer : ProtobufTraceSerializer;
  // The cast is safe: OpenTelemetry's serializers read only a resource's `attributes`.
  const resource = { attributes } as SdkSpan["resource"];
  return {
    encode: (spans) => {
      const converted = spans.map((span) => sdkSpanOf(span, resource));
      return serializer.serializeRequest(converted) ?? new Uint8Array();
    },
    countRejected(answer) {
      try {
        return Number(serializer.deserializeResponse(answer).partialSuccess?.rejectedSpans) || 0;
      } catch {
        return 0; // The body is unreadable, but the status said that all spans were accepted.
      }
    },
  };
}

function sdkSpanOf(span: Span, resource: SdkSpan["resource"]): SdkSpan {
  const { traceId, spanId, parentId, traceState, link, status } = span;
  const context = contextOf({ traceId, spanId }, traceState);
  return {
    name: span.name,
    kind: KINDS[span.kind ?? "internal"],
    spanContext: () => context,
    ...(parentId !== undefined && {
      parentSpanContext: { ...context, spanId: parentId, isRemote: span.kind !== undefined },
    }),
    startTime: timeOf(span.startMs),
    endTime: timeOf(span.endMs),
    duration: timeOf(span.endMs - span.startMs),
    status:
      typeof status === "object"
        ? { code: STATUS_CODES.error, message: status.error }
        : { code: STATUS_CODES[status ?? "unset"] },
    attributes: span.attributes,
    links: link ? [{ context: contextOf(link, "") }] : [],
    events: (span.events ?? []).map(({ name, timeMs, attributes }) => {
      return { name, attributes, time: timeOf(timeMs) };
    }),
    ended: true,
    resource,
    instrumentationScope: SCOPES[span.scope],
    droppedAttributesCount: 0,
    droppedEventsCount: span.droppedEvents ?? 0,
    droppedLinksCount: 0,
  };
}

function contextOf(
  { traceId, spanId }: Omit<SpanReference, "isSampled">,
  state: string,
): SdkContext {
  const traceState = { serialize: () => state } as NonNullable<SdkContext["traceState"]>;
  return { traceId, spanId, traceFlags: 1, ...(state !== "" && { traceState }) };
}

function timeOf(timeMs: number): [seconds: number, nanoseconds: number] {
  const seconds = Math.floor(timeMs / 1_000);
  return [seconds, Math.floor((timeMs - seconds * 1_000) * 1e6)];
}

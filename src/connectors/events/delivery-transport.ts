/**
 * Serves the built-in event objects to the invoker, by implementing the service protocol in
 * process.
 */
import { ByteReader } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import { utf8Length } from "#base/utf8";
import {
  CANCEL_SIGNAL,
  CANCELED,
  COMMAND_TYPES,
  decodeInput,
  decodeNotification,
  type Failure,
  failureOf,
  failureSize,
  NOTIFICATION_TYPES,
  writeFailure,
} from "#core/model/index";
import {
  CONTROL_TYPES,
  encodeFrame,
  type Frame,
  FrameDecoder,
  invocationContentType,
} from "#core/service-protocol/index";
import type {
  RequestStream,
  StreamHandlers,
  Transport,
  TransportRequest,
} from "#runtime/invoker/index";
import { EVENTS_PROTOCOL_VERSION } from "./built-in-deployment.ts";
import { type OutgoingEvent, toOutgoingEvent } from "./outgoing-event.ts";
import type { EventRetryState } from "./retry.ts";

/** The result of one delivery attempt. */
export type DeliveryOutcome =
  | { readonly kind: "delivered" }
  | { readonly kind: "retried"; readonly failure: Failure; readonly delayMs: number }
  | { readonly kind: "dead_letter"; readonly failure: Failure };

/** Makes one delivery attempt. The signal aborts when the invoker abandons the attempt. */
export type DeliverEvent = (
  event: OutgoingEvent,
  progress: EventRetryState,
  signal: AbortSignal,
) => Promise<DeliveryOutcome>;

const HEAD = new Map([["content-type", invocationContentType(EVENTS_PROTOCOL_VERSION)]]);
const END = encodeFrame(CONTROL_TYPES.end, new Uint8Array(0));
/** The frame that reports a successful delivery: an Output command with an empty value. */
const DELIVERED = encodeFrame(COMMAND_TYPES.output, Uint8Array.of(0x72, 0));

/** Creates the in-process transport for one destination. */
export function createDeliveryTransport(deliver: DeliverEvent): Transport {
  const running = new Set<AbortController>();
  return {
    open: (request, handlers) => openStream({ request, handlers, deliver, running }),
    close: async () => {
      for (const attempt of running) attempt.abort();
    },
    stats: () => ({
      connections: 0,
      connecting: 0,
      streamsActive: running.size,
      streamsQueued: 0,
      connectionsOpenedTotal: 0,
    }),
  };
}

interface StreamParts {
  readonly request: TransportRequest;
  readonly handlers: StreamHandlers;
  readonly deliver: DeliverEvent;
  readonly running: Set<AbortController>;
}

/**
 * Opens a request-response stream. The invoker writes the journal and ends the request, and the
 * response is sent when the delivery attempt has finished.
 */
function openStream({ request, handlers, deliver, running }: StreamParts): RequestStream {
  const attempt = new AbortController();
  const { signal } = attempt;
  const decoder = new FrameDecoder(Number.MAX_SAFE_INTEGER);
  const frames: Frame[] = [];
  const respond = async (): Promise<void> => {
    running.add(attempt);
    const answer = await answerTo(frames.splice(0), { request, deliver, signal }).catch(
      (error: Error) => [errorFrame(failureOf(500, error.message), undefined)],
    );
    running.delete(attempt);
    if (!signal.aborted) handlers.onHead(200, HEAD);
    if (!signal.aborted) handlers.onData(Buffer.concat(answer));
    if (!signal.aborted) handlers.onEnd();
  };
  return {
    bufferedBytes: 0,
    write(data) {
      for (const chunk of data instanceof Uint8Array ? [data] : data) {
        decoder.push(chunk);
        for (let next = decoder.next(); next?.kind === "frame"; next = decoder.next()) {
          frames.push(next);
        }
      }
      return true;
    },
    end() {
      if (frames[0]?.type === CONTROL_TYPES.start && !signal.aborted) void respond();
    },
    reset: () => attempt.abort(),
    // Responses are only a few bytes, so they need no backpressure.
    pauseReading: () => undefined,
    resumeReading: () => undefined,
  };
}

async function answerTo(
  frames: readonly Frame[],
  context: Pick<StreamParts, "request" | "deliver"> & { readonly signal: AbortSignal },
): Promise<readonly Uint8Array[]> {
  const [start, input] = frames as readonly [Frame, Frame];
  // If the journal already has an output, the event's delivery finished before the invocation was
  // paused. Do not deliver it again.
  if (frames.some(({ type }) => type === COMMAND_TYPES.output)) return [END];
  if (frames.some(isCancel)) return [failedOutput(CANCELED), END];
  const { id, key, ...progress } = readStart(start.body);
  const { headers, payload } = decodeInput(input.body);
  const trace = context.request.headers.filter(([name]) => name === "traceparent");
  const event = toOutgoingEvent({ id, key }, { headers: [...trace, ...headers], payload });
  const outcome = await context.deliver(event, progress, context.signal);
  if (outcome.kind === "retried") return [errorFrame(outcome.failure, outcome.delayMs)];
  return [outcome.kind === "delivered" ? DELIVERED : failedOutput(outcome.failure), END];
}

function isCancel({ type, body }: Frame): boolean {
  if (type !== NOTIFICATION_TYPES.signal) return false;
  const { id } = decodeNotification(body);
  return id.kind === "signal" && id.signal === CANCEL_SIGNAL;
}

function readStart(body: Uint8Array): Pick<OutgoingEvent, "id" | "key"> & EventRetryState {
  const reader = new ByteReader(body);
  const start = { id: "", key: "", retryCount: 0, ageMs: 0 };
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x12) start.id = reader.readString();
    else if (tag === 0x32) start.key = reader.readString();
    else if (tag === 0x38) start.retryCount = reader.readUint32();
    // The Start message gives the time since the last journal entry. Here that entry is the input,
    // so this is the event's age.
    else if (tag === 0x40) start.ageMs = reader.readUint64();
    else reader.skip(tag);
  }
  return start;
}

function failedOutput(failure: Failure): Uint8Array {
  const writer = new ByteWriter();
  writer.varintField(0x7a, failureSize(failure));
  writeFailure(writer, failure);
  return encodeFrame(COMMAND_TYPES.output, writer.finish());
}

function errorFrame({ code, message }: Failure, delayMs: number | undefined): Uint8Array {
  const writer = new ByteWriter();
  writer.varintField(0x08, code);
  writer.stringField(0x12, message, utf8Length(message));
  if (delayMs !== undefined) writer.varintField(0x40, delayMs);
  return encodeFrame(CONTROL_TYPES.error, writer.finish());
}

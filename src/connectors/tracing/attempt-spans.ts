/**
 * Creates the spans that only the invoker can see: the wait for a slot, the attempt, and its steps.
 */

import { decodeEntryDetails } from "#core/journal/index";
import {
  type AttemptEvent,
  type AttemptFailure,
  COMMAND_TYPES,
  commandTypeName,
  type Failure,
  formatTraceContext,
  type JournalEntry,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import type { AttemptResult, AttemptTrace, AttemptTraceStart } from "#runtime/invoker/index";
import { deriveSpanId, randomSpanId, randomTraceId } from "./ids.ts";
import { type SpanRecorder, spanFailureMessage } from "./recorder.ts";
import {
  type Attributes,
  buildInvocationSpan,
  clipUserText,
  type Span,
  type SpanEvent,
  type TracedInvocation,
} from "./span.ts";

/**
 * Maximum number of events in a span, which is the default of OpenTelemetry's SDKs. Further events
 * are only counted.
 */
const EVENTS_MAX = 128;
/** A shorter wait for a slot gets no span. */
const QUEUED_MS_MIN = 5;
const LIFECYCLE = "restate.invocation.lifecycle";

type CommandEvent = Extract<AttemptEvent, { readonly kind: "command" }>;

interface OpenStep {
  readonly name: string;
  readonly startMs: number;
}

export function traceAttempt(attempt: AttemptTraceStart, recorder: SpanRecorder): AttemptTrace {
  const { invocationId: id, input } = attempt;
  const traced = recorder.sampler.find(id, input);
  if (traced !== undefined) return new SampledAttempt(attempt, traced, recorder);
  if (input.traceParent !== undefined) return new UnsampledAttempt(input.traceParent);
  // Send a trace context marked as unsampled. Without any context, the deployment would start a new
  // trace for every call.
  const part = deriveSpanId(id, input.createdAtMs);
  return new UnsampledAttempt(`00-${part}${part}-${part}-00`);
}

class UnsampledAttempt implements AttemptTrace {
  readonly context: string;

  constructor(context: string) {
    this.context = context;
  }

  note(): void {}

  end(): void {}
}

class SampledAttempt implements AttemptTrace {
  readonly context: string;
  readonly #invocationId: AttemptTraceStart["invocationId"];
  readonly #traced: TracedInvocation;
  readonly #recorder: SpanRecorder;
  readonly #spanId: string;
  readonly #attributes: Attributes;
  /**
   * The offset from the monotonic clock, which has fractions of milliseconds, to the wall clock.
   */
  readonly #offsetMs: number;
  readonly #startMs: number;
  readonly #events: SpanEvent[] = [];
  #droppedEvents = 0;
  /** Steps without a result, by completion id. */
  readonly #steps = new Map<number, OpenStep>();

  constructor(attempt: AttemptTraceStart, traced: TracedInvocation, recorder: SpanRecorder) {
    const { clock, random } = recorder;
    const { traceId, traceState: state } = traced;
    this.#invocationId = attempt.invocationId;
    this.#traced = traced;
    this.#recorder = recorder;
    this.#spanId = randomSpanId(random);
    this.#attributes = attemptAttributes(attempt);
    this.context = formatTraceContext({ traceId, spanId: this.#spanId, isSampled: true, state });
    this.#offsetMs = clock.nowMs() - clock.monotonicMs();
    // The wall clock has only whole milliseconds, so clamp the span's start: an attempt must not
    // appear to start before its invocation was created.
    this.#startMs = Math.max(attempt.startedAtMs + this.#offsetMs, attempt.input.createdAtMs);
    this.noteReplayed(attempt.input.entries);
    this.#recordQueued(attempt.startedAtMs - attempt.readyAtMs);
  }

  noteReplayed(entries: readonly JournalEntry[]): void {
    for (const entry of entries) this.#replay(entry);
  }

  note(events: AttemptEvent[]): void {
    for (const [index, event] of events.entries()) {
      if (event.kind === "command") events[index] = this.#noteCommand(event);
      if (event.kind !== "run-completion") continue;
      const { completionId, result } = event;
      this.#addEvent("run_ended", { "restate.journal.notification.id": String(completionId) });
      this.#endStep(completionId, result.kind === "failure" ? this.#errorOf(result.failure) : "ok");
    }
  }

  end(result: AttemptResult | "abandoned", cause?: AttemptFailure): void {
    if (result === "suspended") this.#addEvent("suspended", {});
    const error = cause && this.#errorOf(cause.failure);
    for (const completionId of this.#steps.keys()) this.#endStep(completionId, error);
    const usual = result === "abandoned" ? undefined : "ok";
    this.#record({
      scope: "services",
      name: `invocation-attempt ${this.#traced.title}`,
      spanId: this.#spanId,
      startMs: this.#startMs,
      endMs: this.#nowMs(),
      attributes: {
        ...this.#attributes,
        "stet.attempt.result": result,
        ...(error && { "stet.attempt.error": error.error }),
        ...(cause?.documentedCode && { "stet.attempt.error_code": cause.documentedCode }),
      },
      events: this.#events,
      droppedEvents: this.#droppedEvents,
      status: result === "failed" ? { error: "transient failure" } : usual,
    });
  }

  /**
   * Tracks the steps in a replayed journal. A step that an earlier attempt left without a result
   * runs again.
   */
  #replay(entry: JournalEntry): void {
    if (entry.type !== COMMAND_TYPES.run && entry.type !== NOTIFICATION_TYPES.run) return;
    const { kind, name, completionIds } = decodeEntryDetails(this.#invocationId, entry);
    const [completionId = 0] = completionIds;
    if (kind === "run") this.#steps.set(completionId, { name, startMs: this.#startMs });
    else this.#steps.delete(completionId);
  }

  #noteCommand(event: CommandEvent): CommandEvent {
    const { type, command } = event;
    const { kind, name, completionIds } = decodeEntryDetails(this.#invocationId, event);
    const isNamed = name !== "" && ["run", "sleep", "call", "send"].includes(kind);
    this.#addEvent("new_command", {
      "restate.journal.command.type": `Command/${commandTypeName(type)}`,
      ...(isNamed && { "restate.journal.command.name": clipUserText(name) }),
    });
    if (kind === "run") this.#steps.set(completionIds[0] ?? 0, { name, startMs: this.#nowMs() });
    if (!("call" in command)) return event;
    const traceParent = command.kind === "call" ? this.context : this.#linkedContext();
    return { ...event, command: { ...command, call: { ...command.call, traceParent } } };
  }

  /**
   * Returns the trace context for a one-way call: a new trace that links to this span. In a shared
   * trace, a handler that keeps sending to itself would make the trace endless.
   */
  #linkedContext(): string {
    const { traceId, traceState: state } = this.#traced;
    const link = { traceId, spanId: this.#spanId, isSampled: true };
    const ownId = randomTraceId(this.#recorder.random);
    return formatTraceContext({ ...link, traceId: ownId, state, link });
  }

  #endStep(completionId: number, status: Span["status"]): void {
    const step = this.#steps.get(completionId);
    if (step === undefined) return;
    this.#steps.delete(completionId);
    const name = clipUserText(step.name);
    this.#record({
      scope: "stet",
      name: name === "" ? "step" : `step ${name}`,
      spanId: randomSpanId(this.#recorder.random),
      parentId: this.#spanId,
      startMs: step.startMs,
      endMs: this.#nowMs(),
      attributes: { "restate.run.name": name },
      status,
    });
  }

  #recordQueued(waitedMs: number): void {
    if (waitedMs < QUEUED_MS_MIN) return;
    this.#record({
      scope: "stet",
      name: `invocation-queued ${this.#traced.title}`,
      spanId: randomSpanId(this.#recorder.random),
      startMs: this.#startMs - waitedMs,
      endMs: this.#startMs,
      attributes: { "stet.queue": "slot" },
    });
  }

  #addEvent(name: string, attributes: Attributes): void {
    if (this.#events.length >= EVENTS_MAX) this.#droppedEvents++;
    else this.#events.push({ name: `${LIFECYCLE}.${name}`, timeMs: this.#nowMs(), attributes });
  }

  #errorOf(failure: Failure): { readonly error: string } {
    return { error: spanFailureMessage(failure, this.#recorder) };
  }

  #record(own: Parameters<typeof buildInvocationSpan>[1]): void {
    this.#recorder.record(buildInvocationSpan(this.#traced, own));
  }

  #nowMs(): number {
    return Math.max(this.#recorder.clock.monotonicMs() + this.#offsetMs, this.#startMs);
  }
}

function attemptAttributes({ plan, number }: AttemptTraceStart): Attributes {
  return {
    "rpc.system": "restate",
    "stet.attempt": number,
    ...(plan && {
      "restate.deployment.id": plan.deployment.id,
      "restate.deployment.address": plan.deployment.uri,
      "restate.deployment.service_protocol_version": plan.version,
    }),
  };
}

import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import type { Failure } from "#core/model/index";
import type { Sampler } from "./sampler.ts";
import { clipUserText, type Span } from "./span.ts";

/** The dependencies that all creators of spans share. */
export interface SpanRecorder {
  readonly sampler: Sampler;
  readonly clock: Clock;
  readonly random: Random;
  /** True with encryption at rest. Error messages are user data, so spans then omit them. */
  readonly hidesMessages: boolean;
  record(span: Span): void;
}

/** Returns the text with which a span describes a failure. */
export function spanFailureMessage(
  { code, message }: Failure,
  { hidesMessages }: SpanRecorder,
): string {
  return hidesMessages ? `error ${code}` : clipUserText(message);
}

import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import type { Failure } from "#core/model/index";
import type { Sampler } from "./sampler.ts";
import { clip, type Span } from "./span.ts";

/** What the parts that make spans share. */
export interface Recorder {
  readonly sampler: Sampler;
  readonly clock: Clock;
  readonly random: Random;
  /** Messages of errors are contents: with encryption at rest, spans leave them out. */
  readonly hidesMessages: boolean;
  record(span: Span): void;
}

/** What a span says about a failure. */
export function messageOf({ code, message }: Failure, { hidesMessages }: Recorder): string {
  return hidesMessages ? `error ${code}` : clip(message);
}

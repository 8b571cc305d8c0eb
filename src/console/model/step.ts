/** The console's model of the steps of an invocation, independent of the API that supplied them. */
import type { TargetView } from "#core/api-types/views";

/** A value that user code wrote, possibly truncated. */
export interface Payload {
  /** The value as text, or in hexadecimal if it is binary. */
  readonly text: string;
  /** The size of the whole value, if known. */
  readonly byteCount: number | undefined;
  /** False if `text` is truncated. */
  readonly isWhole: boolean;
}

/** One step of a journal: a command of the handler, and its result. */
export interface Step {
  /** The index in the journal. */
  readonly index: number;
  /** The kind as one word, such as run, call or sleep. */
  readonly kind: string;
  /** The step's name, target, key or promise name. Empty if the step has none. */
  readonly name: string;
  readonly startMs: number;
  /** Undefined while there is no result. */
  readonly endMs: number | undefined;
  /** True if the handler executes during the step, false if it waits. */
  readonly works: boolean;
  readonly input: Payload | undefined;
  readonly result: Payload | undefined;
  readonly failure: string | undefined;
  /** The id of the invocation that the step called. */
  readonly calledId: string | undefined;
  readonly called?: TargetView | undefined;
  /** The time at which the step's timer fires. */
  readonly wakeAtMs: number | undefined;
}

/** Decodes bytes as UTF-8 text, or prints them in hexadecimal if they are not valid UTF-8. */
export function bytesToTextOrHex(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    const shown = bytes.subarray(0, HEXADECIMAL_BYTES_MAX);
    return Array.from(shown, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
  }
}

const HEXADECIMAL_BYTES_MAX = 4_096;

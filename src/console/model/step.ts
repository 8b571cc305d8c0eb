/** What a page knows of an invocation, wherever it was read. */
import type { TargetView } from "#core/api-types/views";

/** A value that a user's code wrote, or the beginning of it. */
export interface Payload {
  /** As text; bytes that are none are written in hexadecimal. */
  readonly text: string;
  /** Of the whole value, if that is known. */
  readonly byteCount: number | undefined;
  /** False if `text` is not all of it. */
  readonly isWhole: boolean;
}

/** One step of a journal: what the handler asked for, and what came of it. */
export interface Step {
  /** Place in the journal. */
  readonly index: number;
  /** In a word: run, call, sleep. */
  readonly kind: string;
  /** Name, target, key or promise; empty if it has none. */
  readonly name: string;
  readonly startMs: number;
  /** Undefined while there is no result. */
  readonly endMs: number | undefined;
  /** Whether the handler works meanwhile, or waits. */
  readonly works: boolean;
  readonly input: Payload | undefined;
  readonly result: Payload | undefined;
  readonly failure: string | undefined;
  /** The invocation that it called. */
  readonly calledId: string | undefined;
  readonly called?: TargetView | undefined;
  /** When a timer is due. */
  readonly wakeAtMs: number | undefined;
}

/** A value as text; bytes that are none in hexadecimal. */
export function printBytes(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    const shown = bytes.subarray(0, HEXADECIMAL_BYTES_MAX);
    return Array.from(shown, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
  }
}

const HEXADECIMAL_BYTES_MAX = 4_096;

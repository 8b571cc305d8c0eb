/** The console's model of the steps of an invocation, independent of the API that supplied them. */
import type { AmountsView, BuiltInStepView } from "#core/api-types/built-in-steps";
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
  readonly stack?: string | undefined;
  /** The id of the invocation that the step called. */
  readonly calledId: string | undefined;
  /** The name that the handler gave a call. */
  readonly callName?: string | undefined;
  readonly called?: TargetView | undefined;
  /** The time at which the step's timer fires. */
  readonly wakeAtMs: number | undefined;
  /** The journal index of the result. */
  readonly endIndex?: number | undefined;
  readonly builtIn?: BuiltInStepView | undefined;
  /** Set for a row of `groupSteps`, whose `index` is that of its first part. */
  readonly group?: StepGroup | undefined;
}

/** The steps of a journal that show as one row. */
export interface StepGroup {
  readonly parts: readonly Step[];
  /** The part whose input and result the row shows. */
  readonly lead?: Step | undefined;
  readonly permits: readonly PermitUse[];
  readonly stream?: {
    /** The name as the handler wrote it. */
    readonly name: string;
    readonly messages?: number | undefined;
    readonly isAbandoned: boolean;
  };
  readonly approval?: Approval;
}

export interface PermitUse {
  readonly limit: string;
  /** The call of `acquire`, which lasts as long as the wait for the permit. */
  readonly request: Step;
  readonly cost: AmountsView;
  /** Undefined until the permit is released. */
  readonly used: AmountsView | undefined;
}

/** The links for one awakeable or promise. A callback has no choices. */
export interface Approval {
  readonly awakeable: string | undefined;
  readonly choices: readonly string[];
  /** The position in `choices` of the one that gave the answer. */
  readonly chosen: number | undefined;
  readonly answer: Step | undefined;
  readonly timer: Step | undefined;
  /** NaN if a link was refused. */
  readonly expiresAtMs: number;
}

/**
 * Returns what a row shows as its result. A step that only writes or delivers a value has no other
 * outcome, so it shows that value.
 */
export function shownValueOf({ kind, endMs, input, result }: Step): Payload | undefined {
  return result ?? (endMs === undefined || kind === "call" || kind === "send" ? undefined : input);
}

/** The input, the output and what arrives from outside have rows, but are no steps of a handler. */
export function isOwnStep({ kind }: Step): boolean {
  return kind !== "input" && kind !== "output" && kind !== "signal" && kind !== "cancel";
}

/**
 * Numbers a run's steps from 1. Their indexes have gaps, since results are journal entries too.
 * @param gapAt the index from which rows are missing, so that later ones have no known number
 */
export function numberSteps(
  steps: readonly Step[],
  gapAt?: number | null,
): ReadonlyMap<Step, number> {
  const known = steps.filter((step) => isOwnStep(step) && step.index < (gapAt ?? Infinity));
  return new Map(known.map((step, position) => [step, position + 1]));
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

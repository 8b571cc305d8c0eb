/** Converts results and signals to the form in which steps show them. */
import { encodeJson } from "#base/json-bytes";
import {
  CANCEL_SIGNAL,
  type Failure,
  formatAwakeableId,
  type InvocationId,
  type NotificationResult,
  type SignalId,
} from "#core/model/index";

/** The result or the failure of a step. Both are absent if the step produced no value. */
export interface StepOutcome {
  readonly result?: Uint8Array | undefined;
  readonly failure?: Failure;
}

export function toStepOutcome(result: NotificationResult): StepOutcome {
  if (result.kind === "success") return { result: result.value };
  if (result.kind === "failure") return { failure: result.failure };
  return result.kind === "state-keys" ? { result: encodeStateKeysAsJson(result.keys) } : {};
}

export function encodeStateKeysAsJson(keys: readonly string[]): Uint8Array {
  return encodeJson(keys);
}

/** Returns the name of a signal. For an awakeable, that is the awakeable id. */
export function nameOfSignal(id: InvocationId, signal: SignalId, rerunTag?: number): string {
  if (typeof signal === "string") return signal;
  return signal === CANCEL_SIGNAL ? "cancel" : formatAwakeableId(id, signal, rerunTag);
}

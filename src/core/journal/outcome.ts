/** Results and signals, as steps show them. */
import { encodeJson } from "#base/json-bytes";
import {
  CANCEL_SIGNAL,
  type Failure,
  formatAwakeableId,
  type InvocationId,
  type NotificationResult,
  type SignalId,
} from "#core/model/index";

/** How something ended; neither, if it brought no value. */
export interface Outcome {
  readonly result?: Uint8Array | undefined;
  readonly failure?: Failure;
}

export function outcomeOf(result: NotificationResult): Outcome {
  if (result.kind === "success") return { result: result.value };
  if (result.kind === "failure") return { failure: result.failure };
  return result.kind === "state-keys" ? { result: keysAsJson(result.keys) } : {};
}

export function keysAsJson(keys: readonly string[]): Uint8Array {
  return encodeJson(keys);
}

/** Name of a signal; of an awakeable, its id. */
export function nameOfSignal(id: InvocationId, signal: SignalId): string {
  if (typeof signal === "string") return signal;
  return signal === CANCEL_SIGNAL ? "cancel" : formatAwakeableId(id, signal);
}

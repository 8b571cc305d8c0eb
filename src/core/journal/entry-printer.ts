import type { NotificationResult, SignalId } from "#core/model/index";
import type { AttachTarget, CallRequest } from "#core/service-protocol/index";

/** Prints the values in the JSON of a command, for either the complete or the short form. */
export interface EntryPrinter {
  /** Returns `make()` in the complete form, and undefined in the short form. */
  whole<T>(make: () => T): T | undefined;
  result(result: NotificationResult): unknown;
  signal(signal: SignalId): unknown;
  attached(target: AttachTarget): unknown;
  /** @param idCompletion id of the completion that holds the callee's invocation id */
  callee(request: CallRequest, idCompletion: number): object;
}

import type { NotificationResult, SignalId } from "#core/model/index";
import type { AttachTarget, CallRequest } from "#core/service-protocol/index";

/** Writes the values in the JSON of a command: all of them, or only what is short. */
export interface EntryPrinter {
  /** For what only the complete JSON has. */
  whole<T>(make: () => T): T | undefined;
  result(result: NotificationResult): unknown;
  signal(signal: SignalId): unknown;
  attached(target: AttachTarget): unknown;
  /** @param idCompletion completion that names the callee */
  callee(request: CallRequest, idCompletion: number): object;
}

import type { NotificationResult, SignalId } from "#core/model/index";
import type { AttachTarget, CallRequest } from "#core/service-protocol/index";

/**
 * Converts the values of a journal command to the JSON that SQL shows, in either the complete or
 * the abbreviated form.
 */
export interface EntryPrinter {
  /**
   * Includes a value only in the complete JSON form: returns `make()` there, and undefined in the
   * abbreviated form.
   */
  whole<T>(make: () => T): T | undefined;
  result(result: NotificationResult): unknown;
  signal(signal: SignalId): unknown;
  attached(target: AttachTarget): unknown;
  /**
   * Converts the request of a call command to JSON.
   *
   * @param idCompletion the completion id under which the handler receives the callee's invocation
   *   id
   */
  callee(request: CallRequest, idCompletion: number): object;
}

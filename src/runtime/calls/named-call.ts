/** A call that identifies its handler by service name and handler name. */
export interface NamedCall {
  readonly service: string;
  readonly handler: string;
  readonly key: string | undefined;
  readonly scope: string | undefined;
  readonly limitKey: string | undefined;
  readonly idempotencyKey: string | undefined;
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly payload: Uint8Array;
  /** The time at which the call is to run. Undefined means immediately. */
  readonly startMs: number | undefined;
}

/**
 * Applies the ingress's checks of payload size and handler input to payloads that enter a journal
 * without being sent as a call.
 */
export interface PayloadRules {
  /**
   * Checks a payload against the size limit.
   * @throws ServerError `PAYLOAD_TOO_LARGE`
   */
  checkSize(payload: Uint8Array): void;
  /**
   * Returns the content type of an input: the given one, or else the one that the handler takes.
   *
   * @throws ServerError if the handler is unknown, or a call with this input would be refused
   */
  checkInput(
    call: Pick<NamedCall, "service" | "handler" | "payload">,
    contentType: string | undefined,
  ): string | undefined;
}

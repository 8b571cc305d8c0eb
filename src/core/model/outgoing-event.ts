/**
 * Types and names for outgoing events. Each event is delivered by an invocation of a built-in
 * virtual object, one per destination.
 */
import type { InvocationMetadata } from "./invocation-status.ts";
import type { InvocationTarget } from "./invocation-target.ts";

const SERVICE_PREFIX = "stet.events.";

export const EVENT_HANDLER = "send";
/**
 * The header that holds an `InvocationEndNotice` as JSON, in an event that reports the end or pause
 * of an invocation.
 */
export const END_NOTICE_HEADER = "stet-end";
/**
 * The header that holds the failure message, possibly encrypted, in an event that reports the end
 * or pause of an invocation.
 */
export const END_ERROR_HEADER = "stet-end-error";
/** The metadata key under which a dead letter's failure holds the receiver's response. */
export const DEAD_LETTER_RESPONSE_KEY = "answer";

/**
 * The notice that an event rule sends when an invocation ends or pauses. The event's payload is the
 * invocation's result.
 */
export interface InvocationEndNotice {
  readonly rule: string;
  readonly invocationId: string;
  readonly service: string;
  readonly handler: string;
  readonly key: string | undefined;
  readonly scope: string | undefined;
  readonly endedAtMs: number;
  readonly failure:
    | { readonly code: number; readonly reason: "error" | "cancelled" | "killed" }
    | undefined;
  /**
   * Set if the invocation is paused. `failure` is then that of its last attempt, if that failed.
   */
  readonly isPaused?: true | undefined;
  /** The rule leaves results out, or the result is too large. */
  readonly omitsResult: boolean;
}

/** The virtual object that delivers to a destination. */
export function eventServiceOf(destination: string): string {
  return `${SERVICE_PREFIX}${destination}`;
}

/** Whether the invocations of a service are deliveries of events. */
export function isEventService(service: string): boolean {
  return service.startsWith(SERVICE_PREFIX);
}

/**
 * Returns the scope whose key encrypts an invocation's contents. An event without a scope uses its
 * sender's scope.
 */
export function encryptionScopeOf(metadata: InvocationMetadata): string | undefined {
  const { target, senderScope, invokedBy } = metadata;
  if (target.scope !== undefined || !isEventService(target.service)) return target.scope;
  return invokedBy.kind === "service" ? invokedBy.target.scope : senderScope;
}

/**
 * Returns the target of the invocation that delivers an outgoing event to a destination.
 * @param key events with the same key are delivered one after the other
 */
export function eventTargetOf(destination: string, key: string): InvocationTarget {
  return {
    serviceType: "virtual-object",
    handlerType: "exclusive",
    service: eventServiceOf(destination),
    handler: EVENT_HANDLER,
    key,
    scope: undefined,
  };
}

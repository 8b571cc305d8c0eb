import { peekNotification } from "#core/model/index";
import type { NotificationKey, NotificationOutcome } from "./partition-state.ts";

/** A notification's key, and whether it counts as a failure when futures are resolved. */
export interface NotificationHead {
  readonly key: NotificationKey;
  readonly outcome: NotificationOutcome;
}

/** Reads the head of a notification in the journal. Its body was validated before it was stored. */
export function readNotificationHead(body: Uint8Array): NotificationHead {
  const { id, hasFailed } = peekNotification(body);
  return {
    key: id.kind === "completion" ? id.completionId : signalKey(id.signal),
    outcome: hasFailed ? "failure" : "success",
  };
}

/**
 * Returns the key of a signal in the notification index: its name, or its negated index, which
 * cannot collide with a completion id.
 */
export function signalKey(signal: number | string): NotificationKey {
  return typeof signal === "number" ? -signal : signal;
}

import type { MessageType } from "./messages.ts";

/** True for message types that must never be accepted from the network. */
export function isLocalMessageType(type: MessageType): boolean {
  switch (type) {
    case "hup":
    case "beat":
    case "check-quorum":
    case "unreachable":
    case "snapshot-status":
    case "storage-append":
    case "storage-append-response":
    case "storage-apply":
    case "storage-apply-response":
      return true;
    default:
      return false;
  }
}

/** True for message types that respond to an earlier message. */
export function isResponseType(type: MessageType): boolean {
  switch (type) {
    case "append-response":
    case "vote-response":
    case "pre-vote-response":
    case "heartbeat-response":
    case "read-index-response":
    case "unreachable":
    case "storage-append-response":
    case "storage-apply-response":
      return true;
    default:
      return false;
  }
}

/**
 * True for responses that promise something about this replica's disk: append, vote and pre-vote
 * responses.
 *
 * These messages may be sent only after their `Ready`, and every earlier `Ready`, is durable. All
 * other types may be sent while the disk write is still running.
 */
export function isHeldUntilDurable(type: MessageType): boolean {
  return type === "append-response" || type === "vote-response" || type === "pre-vote-response";
}

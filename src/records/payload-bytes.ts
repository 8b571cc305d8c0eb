import type { AttemptEvent, InvocationResult, NotificationResult } from "#model";
import type { Command, OutboxMessage } from "#state-machine";
import { valueIn } from "./journal-command.ts";

/** Bytes of the values that a command carries: what its record takes, but for a few hundred. */
export function payloadBytesOf(command: Command): number {
  switch (command.kind) {
    case "attempt-event": {
      let bytes = 0;
      for (const event of command.events) bytes += eventBytes(event);
      return bytes;
    }
    case "invoke":
      return command.request.payload.length;
    case "ingest": {
      let bytes = 0;
      for (const { request } of command.calls) bytes += request.payload.length;
      return bytes;
    }
    case "deliver": {
      let bytes = 0;
      for (const { message } of command.items) bytes += messageBytesOf(message);
      return bytes;
    }
    case "append-signal":
    case "complete-promise":
      return resultBytes(command.result);
    case "resume-invocation":
      return resultBytes(command.given?.result);
    case "restart-invocation":
      return (command.input?.length ?? 0) + resultBytes(command.given?.result);
    case "patch-state": {
      let bytes = 0;
      for (const [key, value] of command.mutation.state) bytes += key.length + value.length;
      return bytes;
    }
    case "put-schedule":
      return command.definition.call.payload.length;
    default:
      return 0;
  }
}

/** Bytes of the value that a message of an outbox carries. */
export function messageBytesOf(message: OutboxMessage): number {
  if (message.kind === "invoke") return message.request.payload.length;
  return "result" in message ? resultBytes(message.result) : 0;
}

function eventBytes(event: AttemptEvent): number {
  // A record may have the value beside the body that it came in.
  if (event.kind === "command") return event.body.length + (valueIn(event.command)?.length ?? 0);
  return event.kind === "run-completion" ? resultBytes(event.result) : 0;
}

function resultBytes(result: InvocationResult | NotificationResult | undefined): number {
  return result?.kind === "success" ? result.value.length : 0;
}

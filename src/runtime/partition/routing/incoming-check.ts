/**
 * Validates what another node wants written to the log, before it is written. All replicas apply a
 * record in the same way, so a record that cannot be applied would stop the partition on all of
 * them.
 */
import { WireFormatError } from "#base/byte-reader";
import { type InvocationId, NOTIFICATION_TYPES, type ResponseSink } from "#core/model/index";
import { type CommandOf, type OutboxMessage, receiverIdOf } from "#core/state-machine/index";
import type { PartitionRequest } from "../client.ts";
import { traitsOfRequest } from "../rpc/request-kinds.ts";

const INVOCATION_ID = /^inv_1[0-9A-Za-z]{33}$/;
/** Upper bound of the message types of journal commands. Notifications have higher types. */
const COMMAND_TYPE_MAX = 0x8000;

/** Checks messages of another partition; throws `WireFormatError`. */
export function checkOutboxDelivery({ items }: CommandOf<"deliver">): void {
  for (const { message } of items) checkMessage(message);
}

/** Checks a request that another node has forwarded; throws `WireFormatError`. */
export function checkForwardedRequest(request: PartitionRequest): void {
  for (const id of traitsOfRequest(request).ids(request)) checkInvocationId(id);
}

function checkMessage(message: OutboxMessage): void {
  checkInvocationId(receiverIdOf(message));
  if (message.kind === "complete") checkCompletionType(message.notificationType);
  else if (message.kind === "invoke" || message.kind === "attach") checkSink(message.sink);
}

function checkSink(sink: ResponseSink | undefined): void {
  if (sink?.kind !== "invocation") return;
  checkInvocationId(sink.invocationId);
  checkCompletionType(sink.notificationType);
}

/** Checks the id of an invocation; throws `WireFormatError`. */
export function checkInvocationId(id: InvocationId): void {
  if (!INVOCATION_ID.test(id)) throw new WireFormatError("An invocation id is malformed");
}

function checkCompletionType(type: number): void {
  if (type > COMMAND_TYPE_MAX && type < NOTIFICATION_TYPES.signal) return;
  throw new WireFormatError(`Type ${type} is no completion`);
}

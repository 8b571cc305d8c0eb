import type { InvocationId } from "#core/model/index";
import { CANCEL_SIGNAL, NOTIFICATION_TYPES } from "#core/model/index";
import { cancelLatePermitRequest } from "../flow-control/permits.ts";
import { send } from "../messages.ts";
import type { Turn } from "../turn.ts";
import type { CommandIssuer, JournalCommandOf } from "./issuer.ts";

/** Sends a signal. There is no response, and the receiver need not exist. */
export function applySendSignal(
  turn: Turn,
  issuer: CommandIssuer,
  { targetId, signal, rerunTag, result, tenant }: JournalCommandOf<"send-signal">,
): void {
  if (signal === CANCEL_SIGNAL) cancelLatePermitRequest(turn, issuer, targetId);
  send(turn, { kind: "signal", targetId, signal, rerunTag, result, tenant });
}

/** Completes the command with the result of another invocation, once that has ended. */
export function applyAttach(
  turn: Turn,
  issuer: CommandIssuer,
  { targetId, completionId, tenant }: JournalCommandOf<"attach-invocation">,
): void {
  const notificationType = NOTIFICATION_TYPES.attachInvocation;
  attachTo(turn, issuer, { targetId, completionId, notificationType, tenant });
}

/**
 * Completes the command with the result of another invocation, or with void if that has not ended.
 */
export function applyGetOutput(
  turn: Turn,
  issuer: CommandIssuer,
  { targetId, completionId, tenant }: JournalCommandOf<"get-invocation-output">,
): void {
  const notificationType = NOTIFICATION_TYPES.getInvocationOutput;
  attachTo(turn, issuer, { targetId, completionId, notificationType, tenant });
}

function attachTo(
  turn: Turn,
  { id: invocationId, status }: CommandIssuer,
  {
    targetId,
    completionId,
    notificationType,
    tenant,
  }: {
    readonly targetId: InvocationId;
    readonly completionId: number;
    readonly notificationType: number;
    readonly tenant: string | undefined;
  },
): void {
  const { incarnation } = status.metadata;
  const kind = "invocation";
  const sink = { kind, invocationId, completionId, notificationType, incarnation } as const;
  const blocking = notificationType === NOTIFICATION_TYPES.attachInvocation;
  send(turn, { kind: "attach", targetId, sink, blocking, tenant });
}

/** Handles each message from the deployment in an attempt's state machine. */
import { WireFormatError } from "#base/byte-reader";
import {
  type AttemptEvent,
  COMMAND_TYPES,
  commandTypeName,
  entryTypeName,
  isNotificationType,
  type JournalCommand,
} from "#core/model/index";
import {
  CONTROL_TYPES,
  controlTypeName,
  decodeAwaitingOn,
  decodeCommand,
  decodeRunProposal,
  type Frame,
  type OversizeFrame,
  REQUIRES_ACK,
  type WireCommand,
} from "#core/service-protocol/index";
import type { Attempt, AttemptAction, CommandRefusal, ResolvedCommand } from "./attempt.ts";
import {
  attemptFailureOf,
  commandFailureOf,
  protocolViolation,
  type RelatedCommand,
} from "./failure-cause.ts";
import { addUnfinishedStep } from "./own-steps.ts";
import { findFailedPrecondition } from "./precondition.ts";
import {
  advanceOnEndMessage,
  advanceOnErrorMessage,
  advanceOnSuspension,
} from "./terminal-message.ts";
import { failAttempt, finishAttempt, NO_ACTIONS } from "./transitions.ts";

const COMMANDS_START = 0x0400;
const CUSTOM_START = 0xfc00;
const RESET = { isReset: true } as const;

/**
 * Applies one protocol message from the deployment. Fails the attempt if the message is too large,
 * malformed or unexpected.
 */
export function advanceOnMessage(
  attempt: Attempt,
  frame: Frame | OversizeFrame,
): readonly AttemptAction[] {
  if (frame.kind === "oversize") return advanceOnOversize(attempt, frame);
  if (!attempt.hasHead) {
    return failAttempt(
      attempt,
      protocolViolation("received a message before the response head"),
      RESET,
    );
  }
  attempt.isAwaiting = false;
  try {
    return frame.type < COMMANDS_START
      ? advanceControl(attempt, frame)
      : advanceEntry(attempt, frame);
  } catch (error) {
    if (!(error instanceof WireFormatError)) throw error;
    return failAttempt(attempt, protocolViolation(malformed(frame.type, error.message)), RESET);
  }
}

function advanceOnOversize(
  attempt: Attempt,
  { type, bodyBytes }: OversizeFrame,
): readonly AttemptAction[] {
  const { bodyBytesMax, libraryOrder } = attempt.context;
  const message = `message of ${bodyBytes} bytes is larger than the limit of ${bodyBytesMax} bytes`;
  const cause = attemptFailureOf("RT0003", message);
  if (libraryOrder === undefined) return failAttempt(attempt, cause, RESET);
  // A job's failure contains its input, and each retry would run its code beyond its bound.
  if (type === CONTROL_TYPES.error) return finishAttempt(attempt, { kind: "paused", cause });
  // RT0003 is a library's last attempt, but any stray text of a host reads as a huge message.
  const isKnown = (controlTypeName(type) ?? commandTypeName(type)) !== undefined;
  return isKnown ? failAttempt(attempt, cause, RESET) : unexpected(attempt, type);
}

function malformed(type: number, reason: string): string {
  // Reasons that begin with "malformed" already match Restate's error text, so they get no prefix.
  if (reason.startsWith("malformed ")) return reason;
  return `cannot decode message ${printedType(type)}: ${reason}`;
}

function printedType(type: number): string {
  return controlTypeName(type) ?? entryTypeName(type);
}

function advanceControl(attempt: Attempt, frame: Frame): readonly AttemptAction[] {
  switch (frame.type) {
    case CONTROL_TYPES.suspension:
      return advanceOnSuspension(attempt, frame.body);
    case CONTROL_TYPES.error:
      return advanceOnErrorMessage(attempt, frame.body);
    case CONTROL_TYPES.end:
      return advanceOnEndMessage(attempt);
    case CONTROL_TYPES.proposeRunCompletion:
      return advanceProposal(attempt, frame);
    case CONTROL_TYPES.awaitingOn:
      if (attempt.context.version < 7) return unexpected(attempt, frame.type);
      attempt.awaitingOn = decodeAwaitingOn(frame.body, attempt.context.futureDepthMax);
      attempt.isAwaiting = true;
      return NO_ACTIONS;
    default:
      return unexpected(attempt, frame.type);
  }
}

/**
 * Fails on an unknown message, or one that only the server sends: Start, Input, acknowledgements,
 * notifications.
 */
function unexpected(attempt: Attempt, type: number): readonly AttemptAction[] {
  const isKnown = controlTypeName(type) !== undefined || !entryTypeName(type).startsWith("Unknown");
  const message = isKnown
    ? `received unexpected message: ${printedType(type)}`
    : `unknown protocol.message code 0x${type.toString(16).toUpperCase().padStart(4, "0")}`;
  return failAttempt(attempt, protocolViolation(message), RESET);
}

function advanceProposal(attempt: Attempt, frame: Frame): readonly AttemptAction[] {
  const { completionId, result } = decodeRunProposal(frame.body);
  attempt.unfinishedSteps?.delete(completionId);
  const ackOnly = attempt.context.version >= 7 && (frame.flags & REQUIRES_ACK) !== 0;
  attempt.takesRunAcks = ackOnly;
  return store(attempt, { kind: "run-completion", completionId, result, ackOnly });
}

function advanceEntry(attempt: Attempt, frame: Frame): readonly AttemptAction[] {
  const { type, body } = frame;
  if (type >= CUSTOM_START || isNotificationType(type) || type === COMMAND_TYPES.input) {
    return unexpected(attempt, type);
  }
  const reason = findFailedPrecondition(type, attempt.context.target);
  if (reason !== undefined) {
    return refuse(attempt, frame, { kind: "precondition", documentedCode: "RT0017", reason });
  }
  const command = decodeEntry(type, body);
  if (command === undefined) return unexpected(attempt, type);
  if ("reason" in command) return refuse(attempt, frame, command);
  const { context } = attempt;
  const beside = attempt.openCalls === 0 ? context.invocationId : undefined;
  const resolved = context.resolveCommand(command, context, beside);
  if (resolved.ok === undefined) return [{ kind: "look-up", frame, late: resolved }];
  return advanceOnCommand(attempt, frame, resolved);
}

/** Stores a resolved command, or fails the attempt if the command was refused. */
export function advanceOnCommand(
  attempt: Attempt,
  frame: Frame,
  resolved: ResolvedCommand,
): readonly AttemptAction[] {
  if (!resolved.ok) return refuse(attempt, frame, resolved.refusal);
  const { type, body } = frame;
  if (type === COMMAND_TYPES.run) {
    attempt.unfinishedSteps ??= new Map();
    addUnfinishedStep(attempt.unfinishedSteps, { index: attempt.commandCount, type, body });
    if (attempt.suspension === "last-steps") attempt.suspension = "withholding";
  }
  attempt.commandCount++;
  if (type === COMMAND_TYPES.call && attempt.openCalls !== undefined) attempt.openCalls++;
  if (type === COMMAND_TYPES.output) attempt.hasOutput = true;
  return store(attempt, {
    kind: "command",
    type,
    body,
    requiresAck: (frame.flags & REQUIRES_ACK) !== 0,
    command: withUsed(resolved.command, attempt),
  });
}

function withUsed(command: JournalCommand, { context: { used } }: Attempt): JournalCommand {
  if (used === undefined || command.kind !== "output") return command;
  const { result } = command;
  return result.kind === "success" ? { ...command, used: used(result.value) } : command;
}

function decodeEntry(type: number, body: Uint8Array): WireCommand | CommandRefusal | undefined {
  try {
    return decodeCommand(type, body);
  } catch (error) {
    if (!(error instanceof WireFormatError)) throw error;
    return { kind: "bad-field", reason: error.message };
  }
}

/** Reports an event for storing. The first such event also pins deployment and protocol version. */
function store(attempt: Attempt, event: AttemptEvent): readonly AttemptAction[] {
  attempt.hasProgress = true;
  if (attempt.isPinned) return [{ kind: "report", event }];
  attempt.isPinned = true;
  const { deploymentId, version, libraryOrder } = attempt.context;
  const pin: AttemptEvent = { kind: "pin", deploymentId, protocolVersion: version, libraryOrder };
  return [
    { kind: "report", event: pin },
    { kind: "report", event },
  ];
}

function refuse(attempt: Attempt, frame: Frame, refusal: CommandRefusal): readonly AttemptAction[] {
  const related: RelatedCommand = {
    index: attempt.commandCount,
    type: frame.type,
    body: frame.body,
  };
  const name = commandTypeName(frame.type) ?? "Unknown";
  const location = `Command: ${name} (command index ${related.index})`;
  const cause =
    refusal.kind === "precondition"
      ? commandFailureOf(
          refusal.documentedCode,
          `cannot process command ${location} because of a failed precondition: ${refusal.reason}`,
          related,
        )
      : commandFailureOf("RT0012", `cannot decode entry: ${location}: ${refusal.reason}`, related);
  return failAttempt(attempt, cause, RESET);
}

/** Builds the `AttemptFailure` that is recorded for a failed attempt. */
import { WireFormatError } from "#base/byte-reader";
import {
  type AttemptFailure,
  commandTypeName,
  type Failure,
  failureOf,
  nameOfCommand,
} from "#core/model/index";

/** The default code of a failure, used when no more specific code applies. */
const INTERNAL = 500;

/** The response has ended without a last message. Code and text are Restate's. */
export const ENDED_EARLY = attemptFailureOf("RT0007", "unknown");

export interface RelatedCommand {
  readonly index: number;
  readonly type: number;
  readonly body: Uint8Array;
}

/** Builds the failure of an attempt from a message, without a related journal command. */
export function attemptFailureOf(
  documentedCode: string | undefined,
  message: string,
  code: number = INTERNAL,
): AttemptFailure {
  return toAttemptFailure(failureOf(code, message), documentedCode);
}

/** Wraps a `Failure` as the failure of an attempt, without a related journal command. */
export function toAttemptFailure(
  failure: Failure,
  documentedCode: string | undefined,
): AttemptFailure {
  return {
    failure,
    documentedCode,
    relatedCommandIndex: undefined,
    relatedCommandName: undefined,
    relatedCommandType: undefined,
  };
}

export function commandFailureOf(
  documentedCode: string,
  message: string,
  command: RelatedCommand,
): AttemptFailure {
  return {
    failure: failureOf(INTERNAL, message),
    documentedCode,
    relatedCommandIndex: command.index,
    relatedCommandName: readName(command.body),
    relatedCommandType: commandTypeName(command.type),
  };
}

/**
 * Returns the command's name, or undefined if the body is unreadable. The name is only informative.
 */
function readName(body: Uint8Array): string | undefined {
  try {
    return nameOfCommand(body) || undefined;
  } catch (error) {
    if (error instanceof WireFormatError) return undefined;
    throw error;
  }
}

/** Returns the failure for a protocol violation by the deployment. */
export function protocolViolation(message: string): AttemptFailure {
  return attemptFailureOf("RT0012", message);
}

import type { JournalCommand } from "./command.ts";
import type { Failure, InvocationResult } from "./failure.ts";
import type { FailureNote, Rejection } from "./flow.ts";
import type { Future } from "./future.ts";
import type { DeploymentId } from "./ids.ts";

/** What is remembered of a failed attempt; printed by introspection and journal events. */
export interface AttemptFailure {
  readonly failure: Failure;
  /** Documented error code, `RT0001` to `RT0025`. */
  readonly documentedCode: string | undefined;
  readonly relatedCommandIndex: number | undefined;
  readonly relatedCommandName: string | undefined;
  /** Printed name of the command type, such as `Run`. */
  readonly relatedCommandType: string | undefined;
}

/** The same for failures that repeat each other. Stored: it must not change. */
export function errorFingerprint({ failure, relatedCommandIndex }: AttemptFailure): string {
  return `${failure.code}/${relatedCommandIndex ?? ""}/${failure.message}`;
}

/** What the invoker reports about an attempt, in stream order. Proposed through the log. */
export type AttemptEvent =
  | {
      /** First event that stores anything: fixes deployment and protocol version. */
      readonly kind: "pin";
      readonly deploymentId: DeploymentId;
      readonly protocolVersion: number;
    }
  | {
      readonly kind: "command";
      /** Wire type and body, stored unchanged. */
      readonly type: number;
      readonly body: Uint8Array;
      /** The SDK asked for a CommandAck. */
      readonly requiresAck: boolean;
      readonly command: JournalCommand;
    }
  | {
      readonly kind: "run-completion";
      readonly completionId: number;
      readonly result: InvocationResult;
      /** Answer with ProposeRunCompletionAck instead of the full notification (v7). */
      readonly ackOnly: boolean;
      /** The step has failed for good, with an error on which a limit backs off. */
      readonly rejection?: Rejection | undefined;
    }
  | {
      readonly kind: "suspend";
      readonly future: Future;
      readonly recordEvent: boolean;
      /** What the handler has raced since it was handed over, and does not wait for now. */
      readonly earlierRaces?: Future | undefined;
    }
  | ({ readonly kind: "end" } & EndNote)
  | {
      readonly kind: "fail-attempt";
      readonly cause: AttemptFailure;
      /** Journal it even if it repeats the one before; earlier builds cannot. */
      readonly isOwnEvent?: boolean | undefined;
      /** Only for an invocation under a limit. */
      readonly limits?: FailureNote | undefined;
    }
  /** The deployment has begun what limits have granted in the records up to this index. */
  | { readonly kind: "started"; readonly upTo: number }
  /** A retry is due, and waits until the limits of the invocation grant it. */
  | { readonly kind: "ask-limits"; readonly number: number }
  | {
      readonly kind: "pause";
      readonly cause: AttemptFailure | undefined;
      /** An operator wanted it, and no attempt is under way; it may be resumed by now. */
      readonly isAskedFor?: boolean | undefined;
    }
  | ({ readonly kind: "fail"; readonly failure: Failure } & EndNote);

/** What is to be stored of an end beside its result. */
export interface EndNote {
  /** Whether it failed because it was cancelled; earlier builds cannot store that. */
  readonly notesCancel?: boolean | undefined;
}

import type { JournalCommand, ResolvedCall } from "../command.ts";
import type { Failure, InvocationResult } from "../failure.ts";
import type { AttemptFailureReport, BackOffError } from "../flow/flow.ts";
import type { DeploymentId } from "../ids/id-types.ts";
import type { StoredRetry } from "../stored-retry.ts";
import type { Future } from "./future.ts";

/** The stored description of a failed attempt, which introspection and journal events show. */
export interface AttemptFailure {
  readonly failure: Failure;
  /** Documented error code, such as `RT0010`: a key of `ATTEMPT_CODES`. */
  readonly documentedCode: string | undefined;
  readonly relatedCommandIndex: number | undefined;
  readonly relatedCommandName: string | undefined;
  /** Printed name of the command type, such as `Run`. */
  readonly relatedCommandType: string | undefined;
}

/** Returns a text that is equal for repeats of one failure. It is stored, so it must not change. */
export function errorFingerprint({ failure, relatedCommandIndex }: AttemptFailure): string {
  return `${failure.code}/${relatedCommandIndex ?? ""}/${failure.message}`;
}

/**
 * An event of one attempt to run a handler. The invoker reports events in the order in which they
 * happened, and they take effect through the log.
 */
export type AttemptEvent =
  | {
      /** Pins the deployment and protocol version. It precedes all events that store anything. */
      readonly kind: "pin";
      readonly deploymentId: DeploymentId;
      readonly protocolVersion: number;
      /** An invocation that is already pinned takes only this field. */
      readonly libraryOrder?: string | undefined;
    }
  | {
      readonly kind: "command";
      /** Wire type and body, stored unchanged. */
      readonly type: number;
      readonly body: Uint8Array;
      /** The SDK requested a CommandAck. */
      readonly requiresAck: boolean;
      readonly command: JournalCommand;
    }
  | {
      readonly kind: "run-completion";
      readonly completionId: number;
      readonly result: InvocationResult;
      /**
       * If true, the server only acknowledges the step's result (ProposeRunCompletionAck, protocol
       * v7), instead of sending it back in a notification.
       */
      readonly ackOnly: boolean;
      /**
       * Set if the step failed terminally with an error that a flow-control rule lists in
       * `back_off_on`.
       */
      readonly rejection?: BackOffError | undefined;
    }
  | {
      readonly kind: "suspend";
      readonly future: Future;
      readonly recordEvent: boolean;
      /** Only records of 0.5.0 have this. Their replay stores it, and nothing else reads it. */
      readonly earlierRaces?: Future | undefined;
    }
  | ({ readonly kind: "end" } & InvocationEndOptions)
  | {
      readonly kind: "fail-attempt";
      readonly cause: AttemptFailure;
      /**
       * If true, the failure is stored as a journal event even if it repeats the previous failure.
       * Earlier versions do not support this flag.
       */
      readonly isOwnEvent?: boolean | undefined;
      /** Describes the failure for flow control. Set only if a limit applies to the invocation. */
      readonly limits?: AttemptFailureReport | undefined;
      /** It needs the format feature `stored-retries`. */
      readonly retry?: StoredRetry | undefined;
    }
  /**
   * Reports that the deployment has started the attempt, so that the flow-control grants up to log
   * index `upTo` count as used.
   */
  | { readonly kind: "started"; readonly upTo: number }
  /**
   * A retry is due, and the invoker requests permission for it from the invocation's flow-control
   * limits.
   */
  | {
      readonly kind: "ask-limits";
      readonly number: number;
      /** An earlier leader may have started a step that the journal lacks. Needs format 8. */
      readonly mayLackSteps?: boolean | undefined;
    }
  | {
      readonly kind: "pause";
      readonly cause: AttemptFailure | undefined;
      /**
       * True if an operator requested this pause while no attempt was running. The invocation may
       * have been resumed before the event is applied.
       */
      readonly isAskedFor?: boolean | undefined;
      /** True if no attempt has used the latest grant of its limits. Needs format 8. */
      readonly neverStarted?: boolean | undefined;
    }
  | ({
      readonly kind: "fail";
      readonly failure: Failure;
      /** This call starts if the invocation ends. It needs the format feature `own-failures`. */
      readonly onFailure?: ResolvedCall | undefined;
    } & InvocationEndOptions);

/** Options for recording the end of an invocation. */
export interface InvocationEndOptions {
  /**
   * If true, the completed status records whether the invocation failed because it was cancelled.
   * Earlier versions do not support this flag.
   */
  readonly notesCancel?: boolean | undefined;
}

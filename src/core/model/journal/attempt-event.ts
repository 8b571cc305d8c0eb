import type { JournalCommand } from "../command.ts";
import type { Failure, InvocationResult } from "../failure.ts";
import type { AttemptFailureReport, BackOffError } from "../flow/flow.ts";
import type { DeploymentId } from "../ids/id-types.ts";
import type { Future } from "./future.ts";

/** The stored description of a failed attempt, which introspection and journal events show. */
export interface AttemptFailure {
  readonly failure: Failure;
  /** Documented error code, `RT0001` to `RT0025`. */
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
 * An event of an attempt. The invoker reports events in stream order, and they take effect through
 * the log.
 */
export type AttemptEvent =
  | {
      /** Pins the deployment and protocol version. It precedes all events that store anything. */
      readonly kind: "pin";
      readonly deploymentId: DeploymentId;
      readonly protocolVersion: number;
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
      /** Respond with ProposeRunCompletionAck instead of the full notification (protocol v7). */
      readonly ackOnly: boolean;
      /** Set if the step failed terminally with an error that makes a limit back off. */
      readonly rejection?: BackOffError | undefined;
    }
  | {
      readonly kind: "suspend";
      readonly future: Future;
      readonly recordEvent: boolean;
      /**
       * Completions and signals that the handler awaited in a race since the invoker got the
       * invocation, and no longer awaits.
       */
      readonly earlierRaces?: Future | undefined;
    }
  | ({ readonly kind: "end" } & EndOptions)
  | {
      readonly kind: "fail-attempt";
      readonly cause: AttemptFailure;
      /**
       * Store a journal event even if the failure repeats the previous one. Earlier versions cannot
       * do that.
       */
      readonly isOwnEvent?: boolean | undefined;
      /** Only for an invocation under a limit. */
      readonly limits?: AttemptFailureReport | undefined;
    }
  /** The deployment has started the work that limits granted in the records up to this index. */
  | { readonly kind: "started"; readonly upTo: number }
  /** A retry is due, and waits until the limits of the invocation grant it. */
  | { readonly kind: "ask-limits"; readonly number: number }
  | {
      readonly kind: "pause";
      readonly cause: AttemptFailure | undefined;
      /**
       * An operator requested the pause, and no attempt is running. The invocation may have been
       * resumed since.
       */
      readonly isAskedFor?: boolean | undefined;
    }
  | ({ readonly kind: "fail"; readonly failure: Failure } & EndOptions);

/** Options for recording the end of an invocation. */
export interface EndOptions {
  /** Store whether the invocation failed because it was cancelled. Earlier versions cannot. */
  readonly notesCancel?: boolean | undefined;
}

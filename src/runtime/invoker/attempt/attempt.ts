/**
 * The state machine of one attempt: one stream to a deployment on behalf of an invocation.
 *
 * | phase         | request side | leaves by                                                    |
 * |---------------|--------------|--------------------------------------------------------------|
 * | `live`        | open         | no step runs and it should suspend: `half-closed`; terminal  |
 * | `half-closed` | ended        | terminal message, failure, abort timeout: `over`             |
 * | `over`        | ended, reset | never; everything later is ignored                           |
 *
 * The state machine does no I/O: `advanceAttempt` changes the attempt, and returns the actions for
 * `AttemptStream` to carry out. Journal entries get their order here, but their effect on the
 * partition is decided elsewhere.
 */

import type {
  AttemptEvent,
  AttemptFailure,
  CostAmounts,
  DeploymentId,
  Failure,
  Future,
  InvocationId,
  InvocationTarget,
  JournalCommand,
  JournalEntry,
  ResolvedCall,
} from "#core/model/index";
import type { CallingHandler } from "#core/model/services/calling-handler";
import type {
  Frame,
  OversizeFrame,
  ProtocolVersion,
  WireCommand,
} from "#core/service-protocol/index";
import type { RelatedCommand } from "./failure-cause.ts";

/** The inputs of an attempt that are fixed when its stream opens. */
export interface AttemptContext extends CallingHandler {
  readonly invocationId: InvocationId;
  readonly target: InvocationTarget;
  readonly deploymentId: DeploymentId;
  readonly version: ProtocolVersion;
  readonly libraryOrder?: string | undefined;
  /** True if the invocation was already bound to this deployment, protocol version and order. */
  readonly isPinned: boolean;
  /** The number of journal entries that the attempt replays. */
  readonly knownEntries: number;
  /** Number of commands among the replayed messages. */
  readonly commandCount: number;
  /** The number of replayed calls without a result. It is unknown for a long journal. */
  readonly openCalls: number | undefined;
  /** True if the replay contains an Output command. */
  readonly hasOutput: boolean;
  /**
   * True if the request ends right after the replay, instead of staying open as a bidirectional
   * stream.
   */
  readonly isRequestResponse: boolean;
  readonly abortTimeoutMs: number;
  readonly bodyBytesMax: number;
  readonly futureDepthMax: number;
  readonly resolveCommand: ResolveCommand;
  /** Reads from the invocation's result how many flow control units it used. */
  readonly used?: ((result: Uint8Array) => CostAmounts) | undefined;
}

/** The reason why a command cannot be carried out. */
export type CommandRefusal =
  | {
      /** A precondition of the command does not hold. It may hold at a retry. */
      readonly kind: "precondition";
      readonly documentedCode: string;
      readonly reason: string;
    }
  | { readonly kind: "bad-field"; readonly reason: string };

export type ResolvedCommand =
  | { readonly ok: true; readonly command: JournalCommand }
  | { readonly ok: false; readonly refusal: CommandRefusal };

/** A command whose result has to be looked up first, such as a list of objects. */
export interface DeferredCommand {
  readonly ok?: undefined;
  /** Calls `onResolved` exactly once, and never synchronously. */
  lookUp(onResolved: (resolved: ResolvedCommand) => void): void;
}

/**
 * Turns the ids and names of a decoded command into the form that the partition stores.
 * Synchronous.
 * @param beside the caller's id, if none of its earlier calls still lacks a result
 */
export type ResolveCommand = (
  command: WireCommand,
  caller: CallingHandler,
  beside: InvocationId | undefined,
) => ResolvedCommand | DeferredCommand;

export type AttemptInputEvent =
  | {
      readonly kind: "head";
      readonly status: number;
      readonly contentType: string | undefined;
      readonly location?: string | undefined;
      /** The delay that the response requests, already clamped. */
      readonly retryAfterMs: number | undefined;
    }
  | { readonly kind: "message"; readonly frame: Frame | OversizeFrame }
  | { readonly kind: "looked-up"; readonly frame: Frame; readonly resolved: ResolvedCommand }
  | { readonly kind: "end-of-stream" }
  | { readonly kind: "stream-failed"; readonly code?: string; readonly message: string }
  | { readonly kind: "replay-failed"; readonly message: string }
  /** The handler should suspend as soon as none of its steps runs. */
  | { readonly kind: "suspension-wanted"; readonly withholds?: boolean }
  | { readonly kind: "stop-withholding" }
  | { readonly kind: "close-request" }
  | { readonly kind: "abort-timeout" }
  | { readonly kind: "out-of-memory" }
  | { readonly kind: "notification"; readonly entryIndex: number; readonly entry: JournalEntry }
  | { readonly kind: "command-durable"; readonly commandIndex: number }
  | { readonly kind: "run-durable"; readonly entryIndex: number; readonly completionId: number };

/** An action that the state machine returns for `AttemptStream` to carry out. */
export type AttemptAction =
  | { readonly kind: "report"; readonly event: AttemptEvent }
  | { readonly kind: "write"; readonly buffers: readonly Uint8Array[] }
  | { readonly kind: "half-close" }
  /**
   * Requests an asynchronous lookup for a command. The caller must pass no further message to the
   * state machine until the event `looked-up`.
   */
  | { readonly kind: "look-up"; readonly frame: Frame; readonly late: DeferredCommand }
  | { readonly kind: "finish"; readonly outcome: AttemptOutcome };

export type AttemptOutcome =
  | { readonly kind: "suspended"; readonly future: Future; readonly recordEvent: boolean }
  | { readonly kind: "ended" }
  | { readonly kind: "paused"; readonly cause: AttemptFailure }
  | { readonly kind: "failed-for-good"; readonly failure: Failure }
  | { readonly kind: "job-failed"; readonly failure: Failure; readonly onFailure?: ResolvedCall }
  | {
      readonly kind: "failed";
      readonly cause: AttemptFailure;
      /** The delay that the deployment requested. If undefined, the retry policy decides. */
      readonly retryDelayMs: number | undefined;
      /** True if the stream is reset. Otherwise the rest of the response is drained. */
      readonly isReset: boolean;
    };

/** The mutable state of an attempt. Only `advanceAttempt` and its helpers change it. */
export interface Attempt {
  readonly context: AttemptContext;
  phase: "live" | "half-closed" | "over";
  hasHead: boolean;
  isPinned: boolean;
  /** Number of commands so far, which is the command index of the next one. */
  commandCount: number;
  openCalls: number | undefined;
  hasOutput: boolean;
  /** Notifications up to this entry index have been sent. */
  lastEntryIndex: number;
  /** True if the handler wants acknowledgements in place of its steps' results. */
  takesRunAcks: boolean;
  /** True once the attempt has stored a command or the proposed result of a `ctx.run` step. */
  hasProgress: boolean;
  /** The future that the handler reports it is waiting for (protocol 7). */
  awaitingOn: Future | undefined;
  /**
   * True if the handler's last message reported that it is waiting, and the server has sent it
   * nothing since.
   */
  isAwaiting: boolean;
  /**
   * The `ctx.run` steps that were started and have no result, by completion id. Undefined before
   * the first step.
   */
  unfinishedSteps: Map<number, RelatedCommand> | undefined;
  /**
   * Set while the request stays open only for running steps. SDKs drop the result of a step that is
   * not awaited when the request ends.
   *
   * - `last-steps`: withholding begins when the handler announces another step. Before protocol 7,
   *   it might otherwise wait unnoticed for a result, and never start a step that it has announced.
   * - `withholding`: the handler gets no more messages, and so starts no more steps.
   * - `behind`: too much was withheld to keep, so it can get no later message either.
   * - `cancelled`: nothing is withheld any more, since compensations have to run through.
   */
  suspension: "wanted" | "last-steps" | "withholding" | "behind" | "cancelled" | undefined;
  withheld: { readonly buffers: Uint8Array[]; bytes: number } | undefined;
  /** True if a cancellation has arrived that the request can no longer carry. */
  missesCancellation: boolean;
}

/**
 * Creates the state of an attempt whose replay is about to be written.
 * @param unfinishedSteps steps of the replay that have no result; the attempt keeps the map
 */
export function createAttempt(
  context: AttemptContext,
  unfinishedSteps: Map<number, RelatedCommand> | undefined,
): Attempt {
  return {
    context,
    phase: context.isRequestResponse ? "half-closed" : "live",
    hasHead: false,
    isPinned: context.isPinned,
    commandCount: context.commandCount,
    openCalls: context.openCalls,
    hasOutput: context.hasOutput,
    lastEntryIndex: context.knownEntries - 1,
    takesRunAcks: false,
    hasProgress: false,
    awaitingOn: undefined,
    isAwaiting: false,
    unfinishedSteps,
    suspension: undefined,
    withheld: undefined,
    missesCancellation: false,
  };
}

/**
 * True while a `ctx.run` step of the handler may be running. SDKs start an announced step only when
 * it is first awaited, and report that they wait only while none of their steps runs.
 */
export function hasRunningStep(attempt: Attempt): boolean {
  return hasUnfinishedStep(attempt) && !attempt.isAwaiting;
}

/** True while a `ctx.run` step is announced and has no result. */
export function hasUnfinishedStep({ unfinishedSteps }: Attempt): boolean {
  return unfinishedSteps !== undefined && unfinishedSteps.size > 0;
}

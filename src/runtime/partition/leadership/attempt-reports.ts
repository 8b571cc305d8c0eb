import { NODE_LOST, NODE_STOPPED } from "#core/journal/index";
import {
  type AttemptEvent,
  type EncryptionContext,
  errorFingerprint,
  type InvocationId,
  type InvokedStatus,
} from "#core/model/index";
import { payloadBytesOf } from "#core/records/command-kinds";
import { formatAllows } from "#core/records/formats";
import type { CommandOf } from "#core/state-machine/index";
import type { HandoverToken } from "#runtime/invoker/index";
import type { InheritedAttempt, StoredAttemptInput } from "./attempt-input.ts";
import type { CarriedAttempts } from "./carried-attempts.ts";
import { adaptEventsToFormat } from "./event-format.ts";
import type { LeaderTaskContext } from "./leader-task.ts";
import { precompressCommand } from "./precompression.ts";
import type { ProposalBacklog } from "./proposal-backlog.ts";

export type AttemptReport = CommandOf<"attempt-event">;

const LOST_EVENTS: readonly AttemptEvent[] = [
  { kind: "fail-attempt", cause: NODE_LOST, isOwnEvent: true },
];

/** A fence and a request to the limits precede an attempt, and are no part of one. */
export function isOfAttempt({ events }: AttemptReport): boolean {
  return events.length > 0 && events !== LOST_EVENTS && events[0]?.kind !== "ask-limits";
}

/**
 * Turns what the attempts of one leadership report into log records. Each record names that
 * leadership and has a higher number than the one before, so a later leader can apply a forwarded
 * copy exactly once. `core/state-machine/commands/attempt-event.ts` has the rules.
 */
export class AttemptReports {
  readonly #context: LeaderTaskContext;
  readonly #backlog: ProposalBacklog;
  /** The first log index of this leadership, which identifies it. */
  readonly #leadership: number;
  #sequence = 0;
  #unnumberedCount = 0;
  #waitingCount = 0;
  /** The token of each pause that is reported, and not yet applied. */
  readonly #pauses = new Map<InvocationId, HandoverToken>();
  /** Takes the reports once the leadership has ended, unless its attempts end with it. */
  #carried: CarriedAttempts | undefined;

  constructor(context: LeaderTaskContext, backlog: ProposalBacklog) {
    this.#context = context;
    this.#backlog = backlog;
    this.#leadership = context.store.appliedIndex + 1;
  }

  /** False while a report without a number is unapplied: nobody could tell whether it was lost. */
  get mayForward(): boolean {
    return this.#areNumbered && this.#unnumberedCount === 0;
  }

  /** True while a report waits to be proposed. */
  get areWaiting(): boolean {
    return this.#waitingCount > 0;
  }

  /** True once all nodes can apply numbered reports. */
  get #areNumbered(): boolean {
    return formatAllows(this.#context.services.format(), "carried-attempts");
  }

  /** Passes all further reports to `carried`, and those that still wait for the log. */
  forwardThrough(carried: CarriedAttempts): void {
    this.#carried = carried;
  }

  report(
    invocationId: InvocationId,
    token: HandoverToken,
    reported: readonly AttemptEvent[],
    owner: EncryptionContext,
  ): void {
    const { invoker, format, encryption } = this.#context.services;
    const isStop = reported[0]?.kind === "fail-attempt" && reported[0].cause === NODE_STOPPED;
    const encrypted = isStop ? reported : (encryption?.()?.events(reported, owner) ?? reported);
    const command = this.#commandOf(invocationId, token, adaptEventsToFormat(encrypted, format()));
    if (this.#carried !== undefined) {
      this.#carried.forward(command);
      return;
    }
    if (command.sequence === undefined) this.#unnumberedCount++;
    const isPause = reported[0]?.kind === "pause";
    if (isPause) this.#pauses.set(invocationId, token);
    this.#propose(command, () => {
      if (command.sequence === undefined) this.#unnumberedCount--;
      if (isPause && this.hasPause(invocationId, token)) this.#pauses.delete(invocationId);
      invoker.reportApplied(invocationId, token);
    });
  }

  /** True while a pause is on its way. It ends any attempt under this token, even if withdrawn. */
  hasPause(id: InvocationId, token: HandoverToken): boolean {
    return this.#pauses.get(id) === token;
  }

  isInherited({ token, leadership }: InvokedStatus): boolean {
    return token < this.#leadership && leadership !== this.#leadership;
  }

  /**
   * Shuts out the attempt that an earlier leader may still run, with a report. That is empty unless
   * the attempt has left steps behind. Resolves when it is applied. Returns undefined if no other
   * leadership can have such an attempt.
   */
  fence(
    id: InvocationId,
    input: Pick<StoredAttemptInput, "token" | "leadership" | "inherited">,
  ): Promise<void> | undefined {
    const { token, leadership, inherited } = input;
    if (inherited === undefined) return undefined;
    const cause = this.#cutOffCauseOf(inherited, leadership);
    const { metrics } = this.#context.services;
    if (cause !== undefined) metrics.onStepsCutOff?.(inherited.openSteps, cause);
    if (!this.#areNumbered) return undefined;
    const command = this.#commandOf(id, token, cause === "node-lost" ? LOST_EVENTS : []);
    return new Promise((resolve) => this.#propose(command, resolve));
  }

  /** Returns undefined unless a change of leader is certainly why the open steps start again. */
  #cutOffCauseOf({ openSteps, lastEvent }: InheritedAttempt, leadership: number | undefined) {
    if (openSteps === 0) return undefined;
    if (lastEvent === errorFingerprint(NODE_STOPPED)) return "shutdown";
    // After another failure, the retry may not have begun.
    if (lastEvent !== undefined && lastEvent !== errorFingerprint(NODE_LOST)) return undefined;
    if (!this.#areNumbered) return "leadership";
    // Without a report under this token, the handler has suspended before it started these steps.
    return leadership === undefined ? undefined : "node-lost";
  }

  #commandOf(
    invocationId: InvocationId,
    token: HandoverToken,
    events: readonly AttemptEvent[],
  ): AttemptReport {
    const areNumbered = this.#areNumbered;
    const leadership = areNumbered ? this.#leadership : undefined;
    const sequence = areNumbered ? ++this.#sequence : undefined;
    return { kind: "attempt-event", invocationId, token, events, leadership, sequence };
  }

  #propose(command: AttemptReport, onApplied: () => void): void {
    const { invocationId: sender } = command;
    const context = this.#context;
    const ready = precompressCommand(command, context.services);
    if (!ready && !this.#backlog.holds(sender) && context.propose(command, onApplied)) return;
    // Apply backpressure: the invoker reads less from deployments while many bytes of reports wait.
    const { invoker } = context.services;
    const bytes = payloadBytesOf(command);
    invoker.holdReports(bytes);
    this.#waitingCount++;
    const release = () => {
      this.#waitingCount--;
      invoker.releaseReports(bytes);
    };
    const propose = () => {
      const isProposed = context.propose(command, onApplied);
      if (isProposed) release();
      return isProposed;
    };
    const drop = () => {
      release();
      this.#carried?.forward(command);
    };
    this.#backlog.push({ sender, bytes, ready, propose, drop });
  }
}

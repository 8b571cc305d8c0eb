import { sleep } from "#async/sleep";
import { hasCode } from "#core/errors/index";
import {
  type AttemptEvent,
  COMMAND_TYPES,
  type InvocationId,
  type InvokedStatus,
  isNotificationType,
  NOTIFICATION_TYPES,
  peekNotification,
} from "#core/model/index";
import { payloadBytesOf } from "#core/records/command-kinds";
import type { Effect } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import { type AttemptReport, isOfAttempt } from "./attempt-reports.ts";
import { decryptEffect } from "./decrypt-effect.ts";
import { dispatchToAttempt } from "./dispatch-to-invoker.ts";
import type { LeaderServices } from "./leader-services.ts";

/**
 * A result waits this long for a leader that takes it. That covers a maintenance window, in which
 * the other replicas are stopped.
 */
const FORWARD_MS_MAX = 3_600_000;
/** The pause after a refusal, as when the leader's log is full, and while there is no leader. */
const RETRY_MS = { refused: 100, unavailable: 1_000 } as const;

type StoredState = Pick<PartitionStore, "readStored">;

const isOfStep = (event: AttemptEvent): boolean =>
  event.kind === "run-completion" || (event.kind === "command" && event.type === COMMAND_TYPES.run);

/**
 * Lets the attempts of a replica finish after it has stopped leading, so that no step runs twice.
 * The invoker keeps their streams open, and asks them to suspend once no step runs.
 *
 * The replica goes on applying the log, and so computes the acknowledgements and notifications for
 * these attempts itself. Only their reports have to travel: one at a time for each invocation,
 * until the leader has applied them. That leader starts no attempt of an invocation that `ids`
 * lists (`attempts-elsewhere.ts`).
 */
export class CarriedAttempts {
  readonly #partitionId: number;
  readonly #services: LeaderServices;
  /** The reports that no leader has confirmed yet. The first of each list is on its way. */
  readonly #reports = new Map<InvocationId, AttemptReport[]>();
  /** False if the invoker certainly carries nothing, which spares followers a lookup. */
  #mayCarry = false;
  /** The last log index that this replica has applied as the leader. */
  #ledUntil = 0;
  #isClosed = false;

  constructor(partitionId: number, services: LeaderServices) {
    this.#partitionId = partitionId;
    this.#services = services;
  }

  /** Returns the invocations whose attempts are open, or have reports on their way. */
  ids(): InvocationId[] {
    return [...new Set([...this.#openIds(), ...this.#reports.keys()])];
  }

  /** Returns those of `ids` that may run a step, or whose reports have one. */
  idsWithSteps(): InvocationId[] {
    const reported = [...this.#reports.values()]
      .flat()
      .filter(({ events }) => events.some(isOfStep))
      .map(({ invocationId }) => invocationId);
    return [...new Set([...this.#openIds(), ...reported])];
  }

  get hasReports(): boolean {
    return this.#reports.size > 0;
  }

  /**
   * Called when a leadership ends.
   * @param unapplied its reports that are in the log or lost, in the order of their proposal
   */
  begin(unapplied: readonly AttemptReport[], appliedIndex: number): void {
    this.#ledUntil = appliedIndex;
    this.#mayCarry = true;
    for (const report of unapplied) this.forward(report);
  }

  forward(report: AttemptReport): void {
    const { invocationId: id } = report;
    if (!isOfAttempt(report) || this.#isClosed) return;
    this.#services.invoker.holdReports(payloadBytesOf(report));
    const waiting = this.#reports.get(id);
    if (waiting !== undefined) waiting.push(report);
    else void this.#sendAll(id, [report]);
  }

  /** Passes the effects of the records that this replica applies as a follower to the attempts. */
  dispatch(effects: readonly Effect[]): void {
    if (!this.#mayCarry) return;
    const { invoker, encryption } = this.#services;
    this.#mayCarry = invoker.carried.count > 0;
    const decryptor = encryption?.()?.decryptor;
    for (const effect of effects) {
      if (!("invocationId" in effect) || !invoker.carried.has(effect.invocationId)) continue;
      const decrypted = decryptor === undefined ? effect : decryptEffect(effect, decryptor);
      // The attempt must not get later notifications either, and the next one reports the error.
      if (decrypted instanceof Error) invoker.abort(effect.invocationId);
      else dispatchToAttempt(invoker, decrypted as typeof effect);
    }
  }

  /** Ends the attempts that still read their journals from the store. They run no step yet. */
  beforeImage(): void {
    const { invoker } = this.#services;
    for (const id of this.#openIds()) if (invoker.streamOf(id)?.isReplaying) invoker.cutOff(id);
  }

  /**
   * An image skips the records that had messages for the attempts, so this takes those from their
   * journals. An attempt that was ended or replaced meanwhile is cut off.
   */
  async afterImage(store: StoredState): Promise<void> {
    for (const id of this.#openIds()) {
      const status = await store.readStored(({ invocations }) => invocations.get(id));
      const isCurrent =
        status?.kind === "invoked" &&
        Math.max(status.token, status.leadership ?? 0) <= this.#ledUntil;
      if (isCurrent) await this.#catchUp(store, id, status);
      else this.#services.invoker.cutOff(id);
    }
  }

  /** Gives up the open attempts, since this replica can no longer tell them what the log has. */
  abandon(): void {
    for (const id of this.#openIds()) this.#services.invoker.cutOff(id);
  }

  close(): void {
    this.#isClosed = true;
    this.abandon();
  }

  async #catchUp(store: StoredState, id: InvocationId, status: InvokedStatus): Promise<void> {
    const stream = this.#services.invoker.streamOf(id);
    if (stream === undefined) return;
    const attempt = { invocationId: id, token: status.token };
    if (status.isPausing === true) this.dispatch([{ kind: "end-after-step", ...attempt }]);
    for (let entryIndex = stream.nextEntryIndex; entryIndex < status.journal.length; entryIndex++) {
      const entry = await store.readStored(({ journals }) => journals.index(id).entry(entryIndex));
      if (entry === undefined || !isNotificationType(entry.type)) continue;
      const isAck = entry.type === NOTIFICATION_TYPES.run && stream.takesRunAcks;
      const step = isAck ? peekNotification(entry.body).id : undefined;
      this.dispatch([
        step?.kind === "completion"
          ? { kind: "acknowledge-run", ...attempt, entryIndex, completionId: step.completionId }
          : { kind: "notify", ...attempt, entryIndex, entry },
      ]);
    }
  }

  #openIds(): InvocationId[] {
    return this.#mayCarry ? this.#services.invoker.carried.of(this.#partitionId) : [];
  }

  async #sendAll(id: InvocationId, reports: AttemptReport[]): Promise<void> {
    const { invoker } = this.#services;
    this.#reports.set(id, reports);
    // The leadership that has ended is still closing, and its attempts are not marked yet.
    await Promise.resolve();
    let isCurrent = true;
    for (let report = reports[0]; report !== undefined; report = reports[0]) {
      isCurrent &&= await this.#send(report);
      if (!isCurrent && invoker.carried.has(id)) invoker.cutOff(id);
      reports.shift();
      invoker.releaseReports(payloadBytesOf(report));
      invoker.reportApplied(id, report.token);
    }
    this.#reports.delete(id);
  }

  /** Resolves with false if the attempt is no longer the current one, or no leader was reached. */
  async #send(report: AttemptReport): Promise<boolean> {
    const { clock, scheduler, forward } = this.#services;
    const giveUpAtMs = clock.monotonicMs() + FORWARD_MS_MAX;
    while (!this.#isClosed && clock.monotonicMs() < giveUpAtMs) {
      try {
        return (await forward(this.#partitionId, report)).kind === "done";
      } catch (error) {
        const reason = hasCode(error, "PARTITION_UNAVAILABLE") ? "unavailable" : "refused";
        await sleep(scheduler, RETRY_MS[reason]);
      }
    }
    return false;
  }
}

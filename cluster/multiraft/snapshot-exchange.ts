import { type ConfState, EMPTY_BYTES, type Message, type RawNode, type Snapshot } from "#raft";
import type { GroupLog } from "../log-store/group-log.ts";
import { type SnapshotStaging, snapshotRefusedError } from "./snapshot-staging.ts";
import type { SnapshotSource, StateMachine } from "./state-machine.ts";

export interface SnapshotExchangeOptions {
  readonly replica: SnapshotExchangeHost;
  readonly node: RawNode;
  readonly machine: StateMachine;
  readonly staging: SnapshotStaging;
}

/** The part of a replica that `SnapshotExchange` uses. */
export interface SnapshotExchangeHost {
  readonly group: number;
  readonly replicaId: number;
  readonly log: GroupLog;
  readonly appliedIndex: number;
  readonly isStopped: boolean;
  /** Passes a message to the replica's Raft core. */
  step(message: Message): void;
}

interface AppliedWaiter {
  readonly index: number;
  readonly resolve: () => void;
}

/** Sends snapshots of one group's state to followers, and receives snapshots from the leader. */
export class SnapshotExchange {
  readonly #parts: SnapshotExchangeOptions;
  readonly #pauseTicksMax: number;
  /** Ticks before another snapshot is offered, after one was lost. */
  #pauseTicks = 0;
  #isReceiving = false;
  #waiters: AppliedWaiter[] = [];

  /** @param pauseTicksMax ticks between a lost snapshot and the next one */
  constructor(parts: SnapshotExchangeOptions, pauseTicksMax: number) {
    this.#parts = parts;
    this.#pauseTicksMax = pauseTicksMax;
  }

  tick(): void {
    if (this.#pauseTicks > 0) this.#pauseTicks--;
  }

  /**
   * Returns the metadata of the snapshot that the Raft core may send. Its data is read only when it
   * is about to be sent.
   */
  offer(): Snapshot | undefined {
    const { node, replica } = this.#parts;
    const { log, appliedIndex } = replica;
    const isBusy = this.#pauseTicks > 0 || node.pendingSnapshotIndex !== 0;
    return isBusy || appliedIndex === 0 ? undefined : describe(log, appliedIndex);
  }

  /** Whether the core still needs the snapshot that it requested with `message`. */
  isWanted(message: Message): boolean {
    const { node, replica } = this.#parts;
    if (replica.isStopped || node.term !== message.term) return false;
    const { progress } = node.status();
    return progress.some((peer) => peer.id === message.to && peer.state === "snapshot");
  }

  /** Takes a snapshot of the state machine. */
  open(): Promise<SnapshotSource> {
    return this.#parts.machine.snapshot();
  }

  /**
   * Returns the Raft message to send with a snapshot taken at `index`, or `undefined` if that
   * snapshot is no longer useful.
   */
  async announce(message: Message, index: number): Promise<Message | undefined> {
    // The snapshot may include a batch that the state machine has applied but not yet reported, so
    // wait for that report.
    await this.#whenApplied(index);
    if (!this.isWanted(message)) return undefined;
    const snapshot = describe(this.#parts.replica.log, index);
    // A follower ignores a snapshot whose membership does not include it.
    const isUsable = snapshot !== undefined && isMember(snapshot.confState, message.to);
    return isUsable ? { ...message, snapshot } : undefined;
  }

  /** Reports to the core whether a snapshot was sent. */
  report(message: Message, isSent: boolean): void {
    const { node } = this.#parts;
    if (node.term !== message.term) return;
    if (!isSent) this.#pauseTicks = this.#pauseTicksMax;
    node.reportSnapshot(message.to, isSent);
  }

  /**
   * Receives a snapshot. Resolves when it is durable here and the Raft core has been notified, or
   * when it is not needed. The state machine restores it afterwards.
   * @throws ClusterError `SNAPSHOT_REFUSED`, or the error of `chunks` or of the disk
   */
  async receive(message: Message, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { replica, node, staging } = this.#parts;
    const { group, replicaId } = replica;
    const { snapshot } = message;
    if (message.to !== replicaId || snapshot === undefined)
      throw snapshotRefusedError(group, "no such replica");
    if (snapshot.index <= node.commit || message.term < node.term) {
      // The snapshot is outdated, so do not store it. Pass on the message only, so that the Raft
      // core responds with this replica's progress.
      replica.step(message);
      return;
    }
    const isBusy = this.#isReceiving || node.pendingSnapshotIndex !== 0;
    if (isBusy) throw snapshotRefusedError(group, "another snapshot is being taken over");
    this.#isReceiving = true;
    try {
      await staging.stage({ group, index: snapshot.index }, chunks, replica);
      replica.step(message);
      if (node.pendingSnapshotIndex !== snapshot.index) await staging.removeAll(group);
    } finally {
      this.#isReceiving = false;
    }
  }

  /** Resumes the outgoing snapshots that waited for `index` to be applied. */
  noteApplied(index: number): void {
    if (this.#waiters.length === 0) return;
    const due = this.#waiters.filter((waiter) => waiter.index <= index);
    this.#waiters = this.#waiters.filter((waiter) => waiter.index > index);
    for (const { resolve } of due) resolve();
  }

  /**
   * Wakes all outgoing snapshots that wait for an index to be applied, because the replica has
   * stopped.
   */
  stop(): void {
    this.noteApplied(Number.POSITIVE_INFINITY);
  }

  #whenApplied(index: number): Promise<void> {
    const { appliedIndex, isStopped } = this.#parts.replica;
    if (isStopped || appliedIndex >= index) return Promise.resolve();
    return new Promise((resolve) => this.#waiters.push({ index, resolve }));
  }
}

function describe(log: GroupLog, index: number): Snapshot | undefined {
  const term = log.term(index);
  if (typeof term !== "number") return undefined;
  return { index, term, confState: log.confStateAt(index), data: EMPTY_BYTES };
}

function isMember(confState: ConfState, replicaId: number): boolean {
  const { voters, votersOutgoing, learners } = confState;
  return [voters, votersOutgoing, learners].some((ids) => ids.includes(replicaId));
}

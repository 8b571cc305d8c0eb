import { assert } from "#base/assert";
import type { Random } from "#base/random";
import { isStorageThread } from "./messages.ts";
import type { RaftStorage } from "./storage.ts";

/** Receives the Raft core's log lines, one per event. A `Logger` satisfies this interface. */
export interface RaftLogger {
  debug(message: string): void;
  info(message: string): void;
  warn(message: string): void;
  error(message: string): void;
}

/**
 * Selects how the leader confirms linearizable reads.
 *
 * "safe" checks with a quorum for each round of reads. "lease-based" assumes that a leader whose
 * quorum check has not failed is still the leader, which is safe only if ticks are regular.
 */
export type ReadOnlyOption = "safe" | "lease-based";

/** Everything one replica of a group needs to start. */
export interface RaftOptions {
  /** Non-zero id of this replica, used by no other replica of the group, ever. */
  readonly id: number;
  readonly storage: RaftStorage;
  /** Source of election timeouts; one seeded generator per group keeps runs repeatable. */
  readonly random: Random;
  /** Ticks without a leader before a follower campaigns, drawn from `[n, 2n)`. */
  readonly electionTicks: number;
  /** Ticks between two heartbeats of a leader; less than `electionTicks`. */
  readonly heartbeatTicks: number;
  /** Last applied index at restart; entries up to it are not handed out again. Default 0. */
  readonly applied?: number;
  /** If true, storage work is requested and acknowledged through messages. Default false. */
  readonly asyncStorageWrites?: boolean;
  /** Maximum encoded bytes of one append message; 0 sends entries one by one. Default no limit. */
  readonly appendBytesMax?: number;
  /**
   * Maximum encoded bytes handed out to apply and not yet acknowledged. Default `appendBytesMax`.
   */
  readonly applyingBytesMax?: number;
  /** Maximum payload bytes of a leader's uncommitted entries; 0 for no limit. Default 0. */
  readonly uncommittedBytesMax?: number;
  /** Maximum unacknowledged append messages per follower. Default 256. */
  readonly inflightAppendsMax?: number;
  /** Maximum unacknowledged payload bytes per follower; 0 for no limit. Default 0. */
  readonly inflightBytesMax?: number;
  /** A leader that does not hear from a quorum steps down. Default true. */
  readonly checkQuorum?: boolean;
  /**
   * A replica runs a pre-vote to check that it could win before it starts an election. Default
   * true.
   */
  readonly preVote?: boolean;
  /**
   * The way in which the leader confirms linearizable reads. Default "safe"; "lease-based" needs
   * `checkQuorum`.
   */
  readonly readOnlyOption?: ReadOnlyOption;
  /** Followers refuse proposals instead of forwarding them. Default false. */
  readonly disableProposalForwarding?: boolean;
  /** Skips the checks of membership changes when they are proposed. Default false. */
  readonly disableConfChangeValidation?: boolean;
  /**
   * If true, vote rejections carry the voter's commit index. This avoids a deadlock in which only a
   * removed voter knows that its removal has committed, while the other replicas still wait for its
   * vote. Default false.
   */
  readonly refusalsTellCommit?: boolean;
  /**
   * A leader counts as busy from this many proposals per tick. A busy leader sends its commit index
   * with the next entries, or at the next tick at the latest, instead of in a separate message. 0
   * disables this. Default 0.
   */
  readonly busyProposals?: number;
  /**
   * A follower in the probe state is sent its entries only once. On a heartbeat response, the
   * leader checks what has arrived instead of resending, which would be too costly for large
   * entries. Default false.
   */
  readonly probesOnce?: boolean;
  /** A leader steps down when it applies its own removal or demotion. Default false. */
  readonly stepDownOnRemoval?: boolean;
  readonly logSink?: RaftLogger | undefined;
}

export type RaftSettings = Required<RaftOptions>;

/** Fills in defaults and asserts that the options are consistent with each other. */
export function resolveRaftOptions(options: RaftOptions): RaftSettings {
  const appendBytesMax = options.appendBytesMax ?? Number.POSITIVE_INFINITY;
  const applyingBytesMax = options.applyingBytesMax ?? 0;
  const uncommittedBytesMax = options.uncommittedBytesMax ?? 0;
  const inflightBytesMax = options.inflightBytesMax ?? 0;
  const settings: RaftSettings = {
    id: options.id,
    storage: options.storage,
    random: options.random,
    electionTicks: options.electionTicks,
    heartbeatTicks: options.heartbeatTicks,
    applied: options.applied ?? 0,
    asyncStorageWrites: options.asyncStorageWrites ?? false,
    appendBytesMax,
    // Raise a limit of 0 to one byte, which makes committed entries apply one at a time.
    applyingBytesMax: Math.max(1, applyingBytesMax === 0 ? appendBytesMax : applyingBytesMax),
    uncommittedBytesMax: uncommittedBytesMax === 0 ? Infinity : uncommittedBytesMax,
    inflightAppendsMax: options.inflightAppendsMax ?? 256,
    inflightBytesMax: inflightBytesMax === 0 ? Infinity : inflightBytesMax,
    checkQuorum: options.checkQuorum ?? true,
    preVote: options.preVote ?? true,
    readOnlyOption: options.readOnlyOption ?? "safe",
    disableProposalForwarding: options.disableProposalForwarding ?? false,
    disableConfChangeValidation: options.disableConfChangeValidation ?? false,
    refusalsTellCommit: options.refusalsTellCommit ?? false,
    busyProposals: options.busyProposals ?? 0,
    probesOnce: options.probesOnce ?? false,
    stepDownOnRemoval: options.stepDownOnRemoval ?? false,
    logSink: options.logSink,
  };
  assertSettings(settings);
  return settings;
}

function assertSettings(settings: RaftSettings): void {
  const { id, electionTicks, heartbeatTicks, inflightAppendsMax, inflightBytesMax } = settings;
  assert(Number.isSafeInteger(id) && id > 0, "an id is a positive safe integer");
  assert(!isStorageThread(id), "an id is not one of the storage threads");
  assert(Number.isInteger(heartbeatTicks) && heartbeatTicks > 0, "heartbeatTicks is at least 1");
  assert(
    Number.isInteger(electionTicks) && electionTicks > heartbeatTicks,
    "electionTicks exceeds heartbeatTicks",
  );
  assert(inflightAppendsMax > 0, "at least one append may be in flight");
  assert(
    inflightBytesMax >= settings.appendBytesMax,
    "inflightBytesMax covers at least one append message",
  );
  assert(settings.appendBytesMax >= 0, "appendBytesMax is not negative");
  assert(settings.applied >= 0, "applied is not negative");
  assert(
    settings.readOnlyOption !== "lease-based" || settings.checkQuorum,
    "lease-based reads need checkQuorum",
  );
}

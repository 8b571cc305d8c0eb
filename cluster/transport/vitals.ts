/** The record that a node sends with its pings: `Vitals` of proto/node.proto. */
import {
  bool,
  message,
  narrowedString,
  omittedIfEmpty,
  optional,
  repeated,
  string,
  uint,
} from "#base/wire-codec";

/** What keeps a node from leading. A later version may send other causes. */
export type UnfitCause = "disk-hung" | "clock" | "deployment" | "disk-slow" | "link";

/** Why a node may not lead. `describeUnfitness` makes a sentence of it. */
export interface Unfitness {
  readonly cause: UnfitCause;
  /** The node's own figure: seconds with late pings for `link`, otherwise milliseconds. */
  readonly figure: number;
  /** The worst such figure among the nodes that do better. */
  readonly othersFigure: number;
  /** The id of the deployment that the node cannot reach. */
  readonly deployment?: string | undefined;
  /** True if the fault is over, and the node only waits for the end of its probation. */
  readonly isRecovering: boolean;
}

/** What a node has measured about itself. All numbers are whole and not negative. */
export interface Vitals {
  /** The sender's wall clock, in milliseconds since the Unix epoch. */
  readonly wallMs: number;
  /** True if a majority has agreed with that clock, and it has not jumped since. */
  readonly isClockConfirmed?: boolean | undefined;
  /** The age of the log's unfinished write, or 0. */
  readonly stallMs: number;
  /** The typical duration of the log's recent writes. It is missing while that is unclear. */
  readonly syncMs?: number | undefined;
  /** True if the sender doubts its disk. Idle peers then write too, to have figures to compare. */
  readonly doubtsDisk: boolean;
  /** The recent seconds with late pings or lost connections, on the links to its best quorum. */
  readonly lateSeconds: number;
  /** True if the sender is short of CPU, or receives much on this link, so pings may be late. */
  readonly isLoaded: boolean;
  /** The sender has just not run for this long, so that it may have sent nothing. */
  readonly pausedMs: number;
  /** The ids of deployments that the sender fails to reach. Its peers then probe them. */
  readonly doubted: readonly string[];
  /** Those of them that it has kept failing to reach while the others did. */
  readonly unreachable: readonly string[];
  /** The ids of deployments that the sender has reached recently. */
  readonly reached: readonly string[];
  /** True if the sender takes no leaderships anyway: it is stopping, or its disk is full. */
  readonly declines: boolean;
  /** True from a fault until the sender has been well for long enough. */
  readonly isOnProbation: boolean;
  /** The sender's own verdict. It is missing while the sender may lead. */
  readonly unfitness?: Unfitness | undefined;
}

/** What a ping has shown about its sender and the link. */
export interface ReceivedPing {
  /** Nodes before 0.6.0 send no vitals. */
  readonly vitals?: Vitals | undefined;
  /** The round trip, if the ping echoed one of this node. */
  readonly rttMs: number | undefined;
  /** The time at which this node sent the echoed ping, by its monotonic clock. */
  readonly echoedAtMs: number | undefined;
  /** The bytes that the peer's current stream has carried so far. */
  readonly bytesRead: number;
}

/** Supplies the vitals that the transport sends, and receives those of the peers. */
export interface VitalsExchange {
  /** While this is true, no link to a close node rests, so that both ends have current vitals. */
  readonly needsPings: boolean;
  vitalsFor(nodeId: number): Vitals;
  notePing(nodeId: number, ping: ReceivedPing): void;
  /** Called while a peer should ping, but its bytes arrive slowly or not at all. */
  noteGap(nodeId: number): void;
  /** Called at least once a second while the link to a peer rests, so that pings are rare. */
  noteRest(nodeId: number): void;
  /** Called when the transport's timer was late, because this node did not run. */
  notePause(pauseMs: number): void;
  /** True if this node exchanges pings with a majority that does without the peer's machine. */
  canSpare(nodeId: number): boolean;
}

export const vitalsCodec = message<Vitals>({
  wallMs: omittedIfEmpty(1, uint, 0),
  stallMs: omittedIfEmpty(2, uint, 0),
  syncMs: optional(3, uint),
  doubtsDisk: omittedIfEmpty(4, bool, false),
  lateSeconds: omittedIfEmpty(5, uint, 0),
  isLoaded: omittedIfEmpty(6, bool, false),
  unreachable: repeated(7, string),
  reached: repeated(8, string),
  declines: omittedIfEmpty(9, bool, false),
  isOnProbation: omittedIfEmpty(10, bool, false),
  unfitness: optional(
    11,
    message<Unfitness>({
      cause: omittedIfEmpty(1, narrowedString<UnfitCause>(), "" as UnfitCause),
      figure: omittedIfEmpty(2, uint, 0),
      othersFigure: omittedIfEmpty(3, uint, 0),
      deployment: optional(4, string),
      isRecovering: omittedIfEmpty(5, bool, false),
    }),
  ),
  pausedMs: omittedIfEmpty(12, uint, 0),
  isClockConfirmed: optional(20, bool),
  doubted: repeated(21, string),
});

import type { ReceivedPing, Unfitness, Vitals } from "#transport";
import type { Membership } from "../membership/membership.ts";

/** The vitals that only the server can measure. Each list is cut to its first 16 ids. */
export type ServerVitals = Pick<Vitals, "doubted" | "unreachable" | "reached">;

/** The part of the server that compares the machine's wall clock with those of the peers. */
export interface ClockComparer {
  /** Returns the machine's own time, which the node's clock may have corrected. */
  read(): Pick<Vitals, "wallMs" | "isClockConfirmed">;
  notePing(nodeId: number, ping: ReceivedPing): void;
  /** Compares the clocks of these nodes from now on. Partitions start once it returns true. */
  knowsTime(membership: Membership): boolean;
  /** Tells operators why the time is unknown, given the last record of each partition's log. */
  describeWait(lastRecords: readonly Uint8Array[]): string;
}

/** The vitals that a peer has sent last. */
export interface PeerVitals {
  readonly nodeId: number;
  /** Its `wallMs` is advanced by the time since the ping, so it compares with this node's clock. */
  readonly vitals: Vitals;
  /** Milliseconds since the ping arrived. */
  readonly ageMs: number;
}

/** Tells the server whether this node may lead, and what its peers say about themselves. */
export interface Fitness {
  /** Why this node may not lead, or `undefined` if it may. It is renewed every second. */
  readonly unfitness: Unfitness | undefined;
  /** Returns the vitals of the peers that are alive, or were a moment ago. */
  peers(): readonly PeerVitals[];
  /** Renews the verdict now, and begins to hand over leaderships if the node is unfit. */
  judge(): void;
}

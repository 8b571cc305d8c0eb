/** Encodes calls that are relayed through a third node. See `relayed-transport.ts`. */
import { bytes, type Codec, field, message, string, uint } from "#base/wire-codec";

/** The service on the relay node, which forwards a call to its target. */
export const RELAY_FORWARD_SERVICE = "node.relay";
/** The service on the target node, which handles a call that a relay has forwarded. */
export const RELAY_DELIVER_SERVICE = "node.relayed";

/** A call on its way through a third node. */
export interface RelayedCall {
  /** The calling node's encoded greeting, for the target node. */
  readonly hello: Uint8Array;
  readonly targetNode: number;
  readonly service: string;
  readonly payload: Uint8Array;
}

export const relayedCallCodec: Codec<RelayedCall> = message<RelayedCall>({
  hello: field(1, bytes),
  targetNode: field(2, uint),
  service: field(3, string),
  payload: field(4, bytes),
});

/** One frame of a snapshot stream, sent as a relayed call. */
export interface RelayedSnapshotFrame {
  /** The id of the snapshot, unique per sender. */
  readonly snapshot: number;
  readonly frame: Uint8Array;
}

export const relayedSnapshotFrameCodec: Codec<RelayedSnapshotFrame> = message<RelayedSnapshotFrame>(
  {
    snapshot: field(1, uint),
    frame: field(2, bytes),
  },
);

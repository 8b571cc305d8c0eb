import { WireFormatError } from "#base/byte-reader";
import { ClusterError } from "#base/cluster-error";
import {
  bool,
  type Codec,
  decode,
  encode,
  field,
  message,
  omittedIfEmpty,
  optional,
  repeated,
  string,
  uint,
} from "#base/wire-codec";
import type { HostSighting } from "./host-addresses.ts";

/** The identity that a node claims. Both sides send it at the start of every stream. */
export interface NodeIdentity {
  /** The name of the node's cluster. Empty for CLI tools, which may only open RPC streams. */
  readonly clusterName: string;
  /** The random identity of the node's cluster, or 0 while the node does not belong to one yet. */
  readonly clusterFingerprint: bigint;
  /** The node's id, or 0 while it has none. */
  readonly nodeId: number;
  /** A counter that grows with every start of the node's process. */
  readonly generation: number;
  /** The address at which other nodes reach this node. Empty for tools. */
  readonly advertisedAddress: string;
}

/** The greeting that opens a stream, with the sender's identity and protocol versions. */
export interface Hello {
  readonly identity: NodeIdentity;
  /** The node that the sender expects to reach, or 0 for any node. */
  readonly targetNodeId: number;
  readonly protocolVersion: number;
  /** The oldest protocol version that the sender supports. */
  readonly protocolVersionMin: number;
  /** Whether the sender takes calls on the Raft stream. Versions up to 0.4.0 do not. */
  readonly sharesStream: boolean;
  /** Only the answer on a Raft stream has these, and only after 0.6.0. */
  readonly sightings?: readonly HostSighting[];
}

/** The purpose of a connection. Only cluster members may use purposes other than `calls`. */
export type LinkPurpose = "raft" | "calls" | "snapshot";

/** The version of the protocol between nodes. */
const PROTOCOL_VERSION = 1;
const PROTOCOL_VERSION_MIN = 1;

const FINGERPRINT = /^[0-9a-f]{1,32}$/;

/** Encodes the cluster fingerprint as hexadecimal text, because it does not fit in a number. */
const fingerprintCodec: Codec<bigint> = {
  wireType: 2,
  write: (writer, value) => writer.writeString(value.toString(16)),
  read(reader) {
    const digits = reader.readString();
    if (FINGERPRINT.test(digits)) return BigInt(`0x${digits}`);
    throw new WireFormatError("The fingerprint of a cluster is malformed");
  },
};

interface HelloRecord extends NodeIdentity {
  readonly protocolVersion: number;
  readonly protocolVersionMin: number;
  readonly targetNodeId: number | undefined;
  readonly sharesStream: boolean;
  readonly sightings: readonly HostSighting[];
}

const helloCodec = message<HelloRecord>({
  protocolVersion: field(1, uint),
  protocolVersionMin: field(2, uint),
  clusterName: field(3, string),
  clusterFingerprint: field(4, fingerprintCodec),
  nodeId: field(5, uint),
  generation: field(6, uint),
  advertisedAddress: field(7, string),
  targetNodeId: optional(8, uint),
  sharesStream: omittedIfEmpty(9, bool, false),
  sightings: repeated(
    10,
    message<HostSighting>({ host: field(1, string), address: field(2, string) }),
  ),
});

/** Creates this node's greeting. */
export function createHello(identity: NodeIdentity, targetNodeId: number): Hello {
  return {
    identity,
    targetNodeId,
    protocolVersion: PROTOCOL_VERSION,
    protocolVersionMin: PROTOCOL_VERSION_MIN,
    sharesStream: true,
  };
}

export function encodeHello({
  identity,
  targetNodeId,
  sightings = [],
  ...versions
}: Hello): Uint8Array {
  const target = targetNodeId === 0 ? undefined : targetNodeId;
  return encode(helloCodec, { ...identity, ...versions, targetNodeId: target, sightings });
}

/** Decodes the greeting that opens a stream. Throws `WireFormatError` if it is malformed. */
export function decodeHello(source: Uint8Array): Hello {
  const record = decode(helloCodec, source);
  const {
    protocolVersion,
    protocolVersionMin,
    targetNodeId = 0,
    sharesStream,
    sightings,
    ...identity
  } = record;
  const hello = { identity, targetNodeId, protocolVersion, protocolVersionMin, sharesStream };
  return sightings.length === 0 ? hello : { ...hello, sightings };
}

/**
 * Returns the error that forbids a connection between two nodes for this purpose, or `undefined` if
 * it is allowed.
 *
 * Generations are not compared here, because that requires the peer's earlier generations.
 */
export function findHelloMismatch(
  own: NodeIdentity,
  hello: Hello,
  purpose: LinkPurpose,
): ClusterError | undefined {
  const other = hello.identity;
  const details = { own: describe(own), other: describe(other) };
  if (hello.protocolVersion < PROTOCOL_VERSION_MIN || hello.protocolVersionMin > PROTOCOL_VERSION) {
    const text = `Node protocol ${hello.protocolVersion} does not fit ${PROTOCOL_VERSION}`;
    return new ClusterError("PROTOCOL_MISMATCH", text, { details });
  }
  const namesDiffer =
    own.clusterName !== "" && other.clusterName !== "" && own.clusterName !== other.clusterName;
  if (namesDiffer || areDifferentClusters(own, other)) {
    const text = namesDiffer
      ? `Node belongs to cluster "${other.clusterName}", not to "${own.clusterName}"`
      : `Node belongs to another cluster that is called "${other.clusterName}", too`;
    return new ClusterError("CLUSTER_MISMATCH", text, { details });
  }
  if (hello.targetNodeId !== 0 && own.nodeId !== 0 && hello.targetNodeId !== own.nodeId) {
    const text = `Node ${hello.targetNodeId} was called, but this is node ${own.nodeId}`;
    return new ClusterError("NODE_MISMATCH", text, { details });
  }
  if (purpose !== "calls" && !(isClusterMember(own) && isClusterMember(other))) {
    return new ClusterError("NODE_UNREACHABLE", "Node is not a member yet", { details });
  }
  return undefined;
}

/** True for a node that has an id in a cluster. */
export function isClusterMember(identity: NodeIdentity): boolean {
  return identity.clusterFingerprint !== 0n && identity.nodeId !== 0;
}

function areDifferentClusters(own: NodeIdentity, other: NodeIdentity): boolean {
  const left = own.clusterFingerprint;
  const right = other.clusterFingerprint;
  return left !== 0n && right !== 0n && left !== right;
}

function describe(identity: NodeIdentity): Readonly<Record<string, unknown>> {
  return { ...identity, clusterFingerprint: identity.clusterFingerprint.toString(16) };
}

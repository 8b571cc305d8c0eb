import { ClusterError } from "#base/cluster-error";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { NodeCallsByAddress } from "#transport";
import type { FounderCandidate, IntroductionReply, NodeIntroduction } from "./founder-choice.ts";
import type { NodeRecord } from "./nodes-document.ts";
import type { NodeRegistration } from "./register-node.ts";

/** Service that makes a node a member. */
export const JOIN_SERVICE = "cluster.join";
/** Service that creates the cluster on a node that belongs to none. */
export const PROVISION_SERVICE = "cluster.provision";
/** Service through which nodes without a cluster discover each other. */
export const INTRODUCE_SERVICE = "cluster.introduce";

/** The reply to a node that has been admitted as a member. */
export interface JoinReply {
  readonly nodeId: number;
  /** The cluster's random 64-bit identity as a decimal string, since JSON has no 64-bit numbers. */
  readonly clusterFingerprint: string;
  readonly isForcedIdBurnt: boolean;
  /**
   * Identifies the backup or snapshots from which the cluster was restored. Missing if it started
   * empty.
   */
  readonly seedOrigin?: string;
  readonly nodes: readonly Pick<NodeRecord, "nodeId" | "address" | "machine">[];
}

/** The outcome of contacting an address, at which a node may or may not be running. */
export type ContactResult = { readonly address: string } & (
  | {
      readonly kind: "silent";
      readonly reason: string;
      /** True if the machine refused the connection, because no process listens on the port. */
      readonly isRefused: boolean;
      /** True if the peer responds, but not in plain HTTP/2, like a node that requires TLS. */
      readonly isMute: boolean;
    }
  /** The contacted node belongs to no cluster either. */
  | {
      readonly kind: "candidate";
      readonly candidate: FounderCandidate;
      readonly reply: IntroductionReply;
    }
  /**
   * The contacted node belongs to no cluster, and runs an older version without the RPC
   * `cluster.introduce`.
   */
  | { readonly kind: "stranger"; readonly reason: string }
  /** The contacted node belongs to a cluster that does not admit this node right now. */
  | {
      readonly kind: "busy";
      readonly reason: string;
      readonly nameTaken?: Error;
      /** True if the contacted node is still starting. */
      readonly isPreparing?: boolean;
    }
  | { readonly kind: "joined"; readonly reply: JoinReply }
);

/** The dependencies for contacting nodes by address. */
export interface ContactNodesOptions {
  readonly calls: NodeCallsByAddress;
  readonly registration: NodeRegistration;
}

const CALL_TIMEOUT_MS = 1_500;
const SILENT = new Set(["NODE_UNREACHABLE", "CALL_TIMED_OUT"]);
/** Errors that are permanent, so that retrying is pointless. */
const FINAL = new Set([
  "CLUSTER_MISMATCH",
  "FORMAT_UNSUPPORTED",
  "PROTOCOL_MISMATCH",
  "NODE_ID_TAKEN",
  "NODE_MISMATCH",
]);

/**
 * Contacts every address. It introduces this node to the nodes that belong to no cluster, and sends
 * join requests to the others, one at a time.
 * @returns the outcome for each address, up to the one that admitted this node
 * @throws ClusterError if this node can never join that cluster
 */
export async function contactNodesToJoin(
  options: ContactNodesOptions,
  addresses: readonly string[],
  introduction: NodeIntroduction,
): Promise<readonly ContactResult[]> {
  const introduced = await Promise.all(
    addresses.map((address) => introduce(options, address, introduction)),
  );
  const contacts: ContactResult[] = [];
  for (const [i, address] of addresses.entries()) {
    const answer = introduced[i] ?? "unknown";
    const contact = typeof answer === "object" ? answer : await askToJoin(options, address);
    const isMember = answer === "member" || answer === "starting";
    // While a cluster is being created, its members refuse join requests as if they had no cluster.
    // Treat such a member as busy, since it will admit this node later.
    const isBusy = isMember && (contact.kind === "stranger" || contact.kind === "busy");
    const isPreparing = answer === "starting";
    contacts.push(isBusy ? { ...contact, kind: "busy", isPreparing } : contact);
    if (contact.kind === "joined") break;
  }
  return contacts;
}

/**
 * Calls `cluster.introduce` at an address. Returns a string instead of a `ContactResult` if the
 * caller should now send a join request, because that node is a cluster member or its version lacks
 * this RPC.
 */
async function introduce(
  { calls }: ContactNodesOptions,
  address: string,
  introduction: NodeIntroduction,
): Promise<ContactResult | "member" | "starting" | "unknown"> {
  try {
    const payload = encodeJson(introduction);
    const target = { address, service: INTRODUCE_SERVICE };
    const answer = await calls.callAddress(target, payload, { timeoutMs: CALL_TIMEOUT_MS });
    const reply = decodeJson<IntroductionReply>(answer);
    const { candidate } = reply;
    if (candidate !== undefined) return { address, kind: "candidate", candidate, reply };
    return reply.isPreparing === true ? "starting" : "member";
  } catch (error) {
    const { code = "" } = error as ClusterError;
    if (FINAL.has(code)) throw refusedBy(address, error as ClusterError);
    return SILENT.has(code) ? silent(address, error as ClusterError) : "unknown";
  }
}

/**
 * Queries the nodes at these addresses. For each node whose cluster was restored, returns the id of
 * the backup or snapshots that it was restored from.
 */
export async function findRestoreOrigins(
  calls: NodeCallsByAddress,
  addresses: readonly string[],
): Promise<readonly string[]> {
  const introduction: NodeIntroduction = { isFounding: false };
  const payload = encodeJson(introduction);
  const origins = addresses.map(async (address) => {
    const target = { address, service: INTRODUCE_SERVICE };
    const answer = await calls.callAddress(target, payload, { timeoutMs: CALL_TIMEOUT_MS });
    return decodeJson<IntroductionReply>(answer).seedOrigin;
  });
  const heard = await Promise.allSettled(origins);
  return heard.flatMap((reply) => (reply.status === "fulfilled" ? (reply.value ?? []) : []));
}

async function askToJoin(
  { calls, registration }: ContactNodesOptions,
  address: string,
): Promise<ContactResult> {
  try {
    const payload = encodeJson(registration);
    const target = { address, service: JOIN_SERVICE };
    const answer = await calls.callAddress(target, payload, { timeoutMs: CALL_TIMEOUT_MS });
    const reply = decodeJson<JoinReply>(answer);
    return { address, kind: "joined", reply };
  } catch (error) {
    const { code = "", message: reason } = error as ClusterError;
    if (FINAL.has(code)) throw refusedBy(address, error as ClusterError);
    if (code === "NODE_NAME_TAKEN") {
      return { address, kind: "busy", reason, nameTaken: error as Error };
    }
    if (SILENT.has(code)) return silent(address, error as ClusterError);
    return { address, kind: code === "NOT_PROVISIONED" ? "stranger" : "busy", reason };
  }
}

function silent(address: string, { message: reason, details }: ClusterError): ContactResult {
  const isMute = details?.["isMute"] === true;
  return { address, kind: "silent", reason, isRefused: reason.includes("ECONNREFUSED"), isMute };
}

function refusedBy(address: string, cause: ClusterError): ClusterError {
  const { code, details } = cause;
  const text = `The node at ${address} refuses this one: ${cause.message}`;
  return new ClusterError(code, text, { details, cause });
}

import { ClusterError } from "#base/cluster-error";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { AddressCalls } from "#transport";
import type { Candidate, Introduction, IntroductionReply } from "./founder-choice.ts";
import type { NodeRecord } from "./nodes-document.ts";
import type { NodeRegistration } from "./register-node.ts";

/** Service that makes a node a member. */
export const JOIN_SERVICE = "cluster.join";
/** Service that creates the cluster on a node that belongs to none. */
export const PROVISION_SERVICE = "cluster.provision";
/** Service through which nodes without a cluster get to know each other. */
export const INTRODUCE_SERVICE = "cluster.introduce";

/** Answer to a node that has become a member. */
export interface JoinReply {
  readonly nodeId: number;
  /** Decimal, since JSON has no 64-bit numbers. */
  readonly clusterFingerprint: string;
  readonly isForcedIdBurnt: boolean;
  /** What the cluster has started from, if not from nothing. */
  readonly seedOrigin?: string;
  readonly nodes: readonly Pick<NodeRecord, "nodeId" | "address" | "machine">[];
}

/** What a node that may or may not be there has said. */
export type Contact = { readonly address: string } & (
  | {
      readonly kind: "silent";
      readonly reason: string;
      /** Its machine answers, and says that no process listens there. */
      readonly isRefused: boolean;
      /** It answers, but not in plain HTTP/2: as a node does that requires TLS. */
      readonly isMute: boolean;
    }
  /** It belongs to no cluster either. */
  | { readonly kind: "candidate"; readonly candidate: Candidate; readonly reply: IntroductionReply }
  /** The same, of a build that does not introduce itself. */
  | { readonly kind: "stranger"; readonly reason: string }
  /** It belongs to a cluster that does not take this node in right now. */
  | {
      readonly kind: "busy";
      readonly reason: string;
      readonly nameTaken?: Error;
      /** It is still starting. */
      readonly isPreparing?: boolean;
    }
  | { readonly kind: "joined"; readonly reply: JoinReply }
);

/** What speaking to nodes by address takes. */
export interface FirstContactOptions {
  readonly calls: AddressCalls;
  readonly registration: NodeRegistration;
}

const CALL_TIMEOUT_MS = 1_500;
const SILENT = new Set(["NODE_UNREACHABLE", "CALL_TIMED_OUT"]);
/** Refusals that no waiting changes. */
const FINAL = new Set([
  "CLUSTER_MISMATCH",
  "FORMAT_UNSUPPORTED",
  "PROTOCOL_MISMATCH",
  "NODE_ID_TAKEN",
  "NODE_MISMATCH",
]);

/**
 * Speaks to every address: introduces this node to those that belong to no cluster, and asks the
 * others, one after the other, to take it in.
 *
 * @returns what each has said, up to the one that has taken this node in
 * @throws ClusterError where this node can never belong
 */
export async function contactAll(
  options: FirstContactOptions,
  addresses: readonly string[],
  introduction: Introduction,
): Promise<readonly Contact[]> {
  const introduced = await Promise.all(
    addresses.map((address) => introduce(options, address, introduction)),
  );
  const contacts: Contact[] = [];
  for (const [i, address] of addresses.entries()) {
    const answer = introduced[i] ?? "unknown";
    const contact = typeof answer === "object" ? answer : await askToJoin(options, address);
    const isMember = answer === "member" || answer === "starting";
    // A cluster that is just being created says that there is none: it will take this node in.
    const isBusy = isMember && (contact.kind === "stranger" || contact.kind === "busy");
    const isPreparing = answer === "starting";
    contacts.push(isBusy ? { ...contact, kind: "busy", isPreparing } : contact);
    if (contact.kind === "joined") break;
  }
  return contacts;
}

/** Members are to be asked whether they take this node in, and so are builds that do not tell. */
async function introduce(
  { calls }: FirstContactOptions,
  address: string,
  introduction: Introduction,
): Promise<Contact | "member" | "starting" | "unknown"> {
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

/** What the clusters of the nodes at these addresses have started from, if they were restored. */
export async function findSeedOrigins(
  calls: AddressCalls,
  addresses: readonly string[],
): Promise<readonly string[]> {
  const introduction: Introduction = { isFounding: false };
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
  { calls, registration }: FirstContactOptions,
  address: string,
): Promise<Contact> {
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

function silent(address: string, { message: reason, details }: ClusterError): Contact {
  const isMute = details?.["isMute"] === true;
  return { address, kind: "silent", reason, isRefused: reason.includes("ECONNREFUSED"), isMute };
}

function refusedBy(address: string, cause: ClusterError): ClusterError {
  const { code, details } = cause;
  const text = `The node at ${address} refuses this one: ${cause.message}`;
  return new ClusterError(code, text, { details, cause });
}

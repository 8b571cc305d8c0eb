/**
 * Supports nodes that are not upgraded yet and serve operator commands only on their node port.
 * Commands have to work through the admin API of such a node during a rolling upgrade.
 */
import type { StatusReply } from "#cluster";
import type { ClusterHealth } from "#core/api-types/server";
import type { AdminClient } from "../admin/admin-client.ts";
import { connectionFailureReason, OperatorError } from "./operator-error.ts";

const USUAL_ADMIN_PORT = "9070";
const USUAL_NODE_PORT = "5122";

/** Returns the status of the cluster, or undefined if the admin API is too old to serve it. */
export function readLegacyClusterStatus(admin: AdminClient): Promise<StatusReply | undefined> {
  return admin.find<StatusReply>("/stet/cluster");
}

/**
 * Finds a node port of the cluster that this admin API belongs to. From this machine an address may
 * lead to a different cluster, so each candidate's cluster identity is checked.
 *
 * @throws OperatorError `NOT_SUPPORTED` if no such port responds
 */
export async function findNodeAddressOfCluster(
  admin: AdminClient,
  askStatus: (address: string) => Promise<StatusReply>,
): Promise<string> {
  const { addresses, isSame } = await findCandidates(admin);
  const failures: string[] = [];
  for (const address of addresses) {
    try {
      if (isSame(await askStatus(address))) return address;
      failures.push(`\n  ${address}: belongs to another cluster`);
    } catch (error) {
      failures.push(`\n  ${address}: ${connectionFailureReason(error)}`);
    }
  }
  throw new OperatorError(
    "NOT_SUPPORTED",
    `The node at ${admin.url} is not upgraded yet, and answers this command only on its node ` +
      `port${failures.join("")}`,
    { advice: "Name that port with --address, or an upgraded node with --admin" },
  );
}

interface Candidates {
  readonly addresses: readonly string[];
  isSame(status: StatusReply): boolean;
}

async function findCandidates(admin: AdminClient): Promise<Candidates> {
  const known = await readLegacyClusterStatus(admin);
  if (known !== undefined) {
    return {
      addresses: known.nodes.filter(({ isAlive }) => isAlive).map(({ address }) => address),
      isSame: ({ clusterFingerprint }) => clusterFingerprint === known.clusterFingerprint,
    };
  }
  // The first version of Stet does not list its nodes. If it uses the default admin port, try the
  // default node port.
  const health = await admin.call<ClusterHealth>("/cluster-health");
  const { hostname, port } = new URL(admin.url);
  return {
    addresses: port === USUAL_ADMIN_PORT ? [`http://${hostname}:${USUAL_NODE_PORT}`] : [],
    isSame: ({ clusterName }) => clusterName === health.cluster_name,
  };
}

/**
 * Implements Restate's `ProvisionCluster` (proto/restate/node_ctl.proto) on top of the service
 * `cluster.provision`.
 */
import { ClusterError } from "#base/cluster-error";
import { decodeJson, encodeJson } from "#base/json-bytes";
import {
  copyCountsOf,
  formatReplication,
  parseReplicationSetting,
  REPLICATION_SYNTAX_HINT,
  type ReplicationCopyCounts,
} from "#base/replication-text";
import { DEFAULT_REQUEST_BYTES_MAX } from "#base/tool-requests";
import {
  bool,
  bytes,
  decode,
  encode,
  message,
  omittedIfEmpty,
  optional,
  string,
  uint,
} from "#base/wire-codec";

interface Replication {
  readonly text: string;
}

interface Request {
  readonly isDryRun: boolean;
  readonly partitionCount: number | undefined;
  readonly ofPartitions: Replication | undefined;
  readonly provider: string | undefined;
  readonly ofLogs: Replication | undefined;
  /**
   * The numbers of the features to disable (protobuf field 7), in packed encoding.
   * `disabledFeature` reads the same field if it is sent unpacked.
   */
  readonly disabledFeatures: Uint8Array | undefined;
  readonly disabledFeature: number | undefined;
}

const PROVIDER = "replicated";

const replicationCodec = message<Replication>({ text: omittedIfEmpty(1, string, "") });

const requestCodec = message<Request>({
  isDryRun: omittedIfEmpty(1, bool, false),
  partitionCount: optional(2, uint),
  ofPartitions: optional(3, replicationCodec),
  provider: optional(4, string),
  ofLogs: optional(5, replicationCodec),
  disabledFeatures: optional(7, bytes),
  disabledFeature: optional(7, uint),
});

const logCodec = message({
  provider: omittedIfEmpty(1, string, ""),
  replication: optional(2, replicationCodec),
});

const settingsCodec = message({
  partitionCount: omittedIfEmpty(1, uint, 0),
  replication: optional(2, replicationCodec),
  log: optional(3, logCodec),
});

const responseCodec = message({
  isDryRun: omittedIfEmpty(1, bool, false),
  settings: optional(2, settingsCodec),
});

/**
 * Translates a `ProvisionCluster` request into calls of `cluster.provision`, and encodes the
 * response.
 *
 * @param provision calls the service `cluster.provision` on behalf of the caller
 * @throws ClusterError `INVALID_REQUEST`, or the service's error
 */
export async function handleProvisionCluster(
  body: Uint8Array,
  provision: (payload: Uint8Array) => Promise<Uint8Array>,
): Promise<Uint8Array> {
  const ask = async (request: object) =>
    decodeJson<{ settings: ReplicationCopyCounts & { partitionCount: number } }>(
      await provision(encodeJson(request)),
    ).settings;
  const { isDryRun, partitionCount, ...request } = readRequest(body);
  const ofPartitions = copiesOf(request.ofPartitions);
  let copies = copiesOf(request.ofLogs);
  if (ofPartitions !== undefined) {
    // Restate has separate replication settings for partitions and for logs. Stet has one, so use
    // the larger value: the partition setting must not lower the replication of the log.
    const ofLogs = copies ?? (await ask({ isDryRun: true }));
    copies = copyCountsOf({
      nodeCopies: Math.max(ofLogs.nodeCopies, ofPartitions.nodeCopies),
      zoneCopies: Math.max(ofLogs.zoneCopies, ofPartitions.zoneCopies),
      regionCopies: Math.max(ofLogs.regionCopies ?? 1, ofPartitions.regionCopies ?? 1),
    });
  }
  const created = await ask({ isDryRun, partitionCount, ...copies });
  const replication = { text: formatReplication(created) };
  const log = { provider: PROVIDER, replication };
  const settings = { partitionCount: created.partitionCount, replication, log };
  // Strip the length prefix that our codecs write, because the gRPC frame already has the length.
  return decode(bytes, encode(responseCodec, { isDryRun, settings }));
}

function readRequest(body: Uint8Array): Request {
  if (body.length > DEFAULT_REQUEST_BYTES_MAX) {
    throw invalid(`The request may have at most ${DEFAULT_REQUEST_BYTES_MAX} bytes`);
  }
  let request: Request;
  try {
    request = decode(requestCodec, encode(bytes, body));
  } catch {
    throw invalid("The request is not a ProvisionClusterRequest");
  }
  const { provider = PROVIDER, disabledFeatures = [], disabledFeature } = request;
  if (provider !== PROVIDER && provider !== "local") {
    throw invalid(`log_provider must be ${PROVIDER}`);
  }
  if (disabledFeatures.length > 0 || disabledFeature !== undefined) {
    throw invalid(
      "Stet disables no features when it provisions: set disable-controlled-idempotent-sharding " +
        "in the configuration of its nodes",
    );
  }
  return request;
}

function copiesOf(replication: Replication | undefined): ReplicationCopyCounts | undefined {
  if (replication === undefined) return undefined;
  const copies = parseReplicationSetting(replication.text);
  if (copies === undefined) throw invalid(`A replication must be ${REPLICATION_SYNTAX_HINT}`);
  return copies;
}

function invalid(text: string): ClusterError {
  return new ClusterError("INVALID_REQUEST", text);
}

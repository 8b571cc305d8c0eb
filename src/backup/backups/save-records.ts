/** Requests that a replica write a range of its log to the store. */
import { decodeJson, encodeJson } from "#base/json-bytes";
import { recoveryEpochOfTerm } from "#cluster";
import type { BackupPart } from "./backup-format.ts";
import type { BackupNodeContext } from "./backup-host.ts";
import {
  SAVE_RECORDS_RPC,
  SAVE_RECORDS_SERVICE,
  type SaveRecordsRequest,
  type SaveRecordsResponse,
} from "./partition-work.ts";

/** Describes why records could not be saved. */
export interface SaveRecordsFailure {
  readonly reason: string;
  /** True if a node that is unreachable or behind may still have the records. */
  readonly mayAppear?: boolean;
}

const REPLICA_TIMEOUT_MS = 120_000;

/**
 * Makes a replica write a range of a partition's log to the store. It tries the leader first, and
 * then the other nodes, since a leader that has started from a snapshot lacks the earlier records.
 * @param term identifies the history that the records have to belong to
 */
export async function saveLogRecordsToStore(
  host: BackupNodeContext,
  { partitionId, term }: { readonly partitionId: number; readonly term: number },
  request: SaveRecordsRequest,
): Promise<BackupPart[] | SaveRecordsFailure> {
  const isOfHistory = (answer: SaveRecordsResponse) =>
    recoveryEpochOfTerm(answer.term) === recoveryEpochOfTerm(term);
  const first = await SAVE_RECORDS_RPC.ask(host, partitionId, request);
  if (first.isBehind || !isOfHistory(first)) {
    return { reason: `partition ${partitionId} was recovered without its last records` };
  }
  if (first.isForeign) {
    return {
      reason:
        `the log of partition ${partitionId} is not the one that was archived, as after a start ` +
        "from an older copy of a disk",
    };
  }
  if (first.parts !== undefined) return first.parts;
  const { calls, membership } = host.cluster;
  const payload = encodeJson({ ...request, partitionId });
  let mayAppear = false;
  for (const { nodeId, isAlive } of membership.nodes()) {
    try {
      if (!isAlive) throw new Error("The node is down");
      const target = { nodeId, service: SAVE_RECORDS_SERVICE };
      const bytes = await calls.call(target, payload, { timeoutMs: REPLICA_TIMEOUT_MS });
      const answer = decodeJson<SaveRecordsResponse | null>(bytes);
      if (answer?.parts !== undefined && isOfHistory(answer)) return answer.parts;
      mayAppear ||= answer?.isBehind === true;
    } catch {
      mayAppear = true;
    }
  }
  const which = mayAppear ? "replica that answers" : "replica";
  return { reason: `no ${which} of partition ${partitionId} has the next records`, mayAppear };
}

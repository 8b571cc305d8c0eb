import { decodeJson, encodeJson } from "#base/json-bytes";
import type { NodeCalls } from "#cluster";
import type { VerifiedPartition, VerifyPartitionsReply } from "#core/api-types/operators";
import type { DigestVerdict } from "./compare-digests.ts";
import type { Digester } from "./digester.ts";

export interface VerifyServiceOptions {
  readonly calls: NodeCalls;
  readonly digester: Pick<Digester, "hurry">;
  /** Partitions that this node leads. */
  ledPartitions(): readonly number[];
  /** Compares the replicas of a partition. Returns undefined if that is not possible. */
  check(partitionId: number): Promise<DigestVerdict | undefined>;
}

const VERIFY_SERVICE = "partitions.verify";

/**
 * Registers the service `partitions.verify`. It compares the replicas of each partition that this
 * node leads, one partition at a time, as leaders also do periodically.
 *
 * Request and response are JSON. The request may select `partitionIds`. The response lists
 * `partitions` with their verdicts, and omits partitions without a verdict.
 */
export function registerVerifyService(options: VerifyServiceOptions): void {
  const { calls, digester, ledPartitions, check } = options;
  calls.register(VERIFY_SERVICE, async (payload) => {
    // The command asks every node, so this also speeds up the replicas that only follow.
    digester.hurry();
    const { partitionIds } = decodeJson(payload) as {
      readonly partitionIds?: unknown;
    };
    const isRequested = (id: number): boolean =>
      !Array.isArray(partitionIds) || partitionIds.includes(id);
    const partitions: VerifiedPartition[] = [];
    for (const partitionId of ledPartitions().filter(isRequested)) {
      const verdict = await check(partitionId);
      if (verdict !== undefined) partitions.push({ partitionId, ...verdict });
    }
    return encodeJson({ partitions } satisfies VerifyPartitionsReply);
  });
}

/** Queries the leader for the state of the invocation that a signed link refers to. */
import { createHash } from "node:crypto";
import { bool, field, message, optional, string, stringEnum, uint } from "#base/wire-codec";
import type { InvocationResult, LinkedWait } from "#core/model/index";
import { invocationIdCodec } from "#core/records/model-codec";
import {
  type AwakeableOrPromiseState,
  cancellationTimeOf,
  resultOfAwakeableOrPromise,
  stateOfAwakeableOrPromise,
} from "#core/state-machine/index";
import { checkInvocationId } from "../routing/incoming-check.ts";
import { type LeaderQuery, type PartitionQueryRequest, requireLeader } from "./leader-query.ts";
import { type LinkSearch, searchLinks } from "./link-search.ts";

export interface LinkStatusRequest extends LinkedWait {
  /** The tag in the awakeable's id. */
  readonly rerunTag?: number | undefined;
  /**
   * `digestOfResult` of the result submitted through the link. If set, the leader computes
   * `isRepeat`.
   */
  readonly digest?: string | undefined;
  /** If true, the answer has the members of `LinkSearch`. */
  readonly searches?: boolean | undefined;
}

/**
 * The state of a link's target. Leaders of earlier versions omit some or all of the members after
 * `createdAtMs`.
 */
export interface LinkStatus extends Partial<LinkSearch> {
  readonly state: AwakeableOrPromiseState;
  /** Time at which the invocation was accepted; undefined if it does not exist. */
  readonly createdAtMs: number | undefined;
  /** `scope`, `service` and `key` describe the invocation's target. */
  readonly scope: string | undefined;
  readonly service: string | undefined;
  readonly key: string | undefined;
  /** The tenant whose call has started the invocation; see `CallFlow.tenant`. */
  readonly tenant?: string | undefined;
  /** True if the awakeable or promise was already completed with exactly this result. */
  readonly isRepeat: boolean | undefined;
  /** Time of the latest cancellation that has ended the waits for the awakeable or promise. */
  readonly cancelledAtMs: number | undefined;
  /** True if the invocation has replaced an earlier run with its id. */
  readonly isRerun?: boolean | undefined;
}

export const SIGNED_LINK_QUERY: LeaderQuery<PartitionQueryRequest & LinkStatusRequest, LinkStatus> =
  {
    service: "partition.link",
    request: message({
      partitionId: field(1, uint),
      invocationId: field(2, invocationIdCodec),
      signal: optional(3, uint),
      promise: optional(4, string),
      // Version 0.5.0 uses the number 5 here, and 7 in the answer.
      digest: optional(6, string),
      searches: optional(7, bool),
      rerunTag: optional(8, uint),
    }),
    answer: message({
      state: field(1, stringEnum("open", "answered", "ended", "unknown")),
      createdAtMs: optional(2, uint),
      scope: optional(3, string),
      service: optional(4, string),
      key: optional(5, string),
      isRepeat: optional(6, bool),
      cancelledAtMs: optional(8, uint),
      isLinked: optional(9, bool),
      checkedLength: optional(10, uint),
      isRerun: optional(11, bool),
      tenant: optional(12, string),
    }),
    async find(request, { processor }) {
      const { invocationId, digest } = request;
      checkInvocationId(invocationId);
      await requireLeader(processor).confirm();
      const { state, metadata, cancelledAtMs } = await processor.store.readStored((stored) => ({
        state: stateOfAwakeableOrPromise(stored, request),
        metadata: stored.invocations.get(invocationId)?.metadata,
        cancelledAtMs: cancellationTimeOf(stored, request),
      }));
      const mayRepeat = digest !== undefined && state !== "open";
      const result = mayRepeat
        ? await processor.store.read((decrypted) => resultOfAwakeableOrPromise(decrypted, request))
        : undefined;
      const { scope, service, key } = metadata?.target ?? {};
      const isRepeat = result && digestOfResult(result) === digest;
      return {
        ...(request.searches && (await processor.store.read((all) => searchLinks(all, request)))),
        state,
        createdAtMs: metadata?.createdAtMs,
        scope,
        service,
        key,
        tenant: metadata?.flow?.tenant,
        isRepeat,
        cancelledAtMs,
        isRerun: metadata?.restartedFrom === invocationId,
      };
    },
  };

/** Hashes a result, so that nodes can compare it without sending its body twice. */
export function digestOfResult(result: InvocationResult): string {
  const digest = createHash("sha256").update(result.kind);
  if (result.kind === "success") return digest.update(result.value).digest("base64");
  return digest.update(`${result.failure.code} ${result.failure.message}`).digest("base64");
}

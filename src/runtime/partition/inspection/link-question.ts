/** Asks the leader what has become of the invocation that a signed link is for. */
import { createHash } from "node:crypto";
import { bool, field, message, optional, string, uint, word } from "#base/wire-codec";
import type { InvocationId, InvocationResult } from "#core/model/index";
import { invocationIdCodec } from "#core/records/model-codec";
import { type AwaitedState, resultOfAwaited, stateOfAwaited } from "#core/state-machine/index";
import { checkId } from "../routing/incoming-check.ts";
import { type Asked, type LeaderQuestion, requireLeader } from "./leader-question.ts";
import { type EndedWait, findEndedWait } from "./link-wait.ts";

export interface LinkSubject {
  readonly invocationId: InvocationId;
  /** The index of an awakeable. */
  readonly signal: number | undefined;
  readonly promise: string | undefined;
}

export interface LinkRequest extends LinkSubject {
  /** When the link was made. Asks for `endedWait`. */
  readonly madeAtMs?: number | undefined;
  /** `digestOfResult` of the answer that the link brings. Asks for `isRepeat`. */
  readonly digest?: string | undefined;
}

/** Leaders of earlier releases leave out the members after `createdAtMs`, or some of them. */
export interface LinkFacts {
  readonly state: AwaitedState;
  /** When the invocation was accepted; undefined if there is none. */
  readonly createdAtMs: number | undefined;
  /** These three are of the invocation's target. */
  readonly scope: string | undefined;
  readonly service: string | undefined;
  readonly key: string | undefined;
  /** The awakeable or promise has this very answer already. */
  readonly isRepeat: boolean | undefined;
  readonly endedWait: EndedWait | undefined;
}

export const LINK: LeaderQuestion<Asked & LinkRequest, LinkFacts> = {
  service: "partition.link",
  request: message({
    partitionId: field(1, uint),
    invocationId: field(2, invocationIdCodec),
    signal: optional(3, uint),
    promise: optional(4, string),
    madeAtMs: optional(5, uint),
    digest: optional(6, string),
  }),
  answer: message({
    state: field(1, word("open", "answered", "ended", "unknown")),
    createdAtMs: optional(2, uint),
    scope: optional(3, string),
    service: optional(4, string),
    key: optional(5, string),
    isRepeat: optional(6, bool),
    endedWait: optional(7, word("left", "busy")),
  }),
  async find(request, place) {
    const { invocationId, madeAtMs, digest } = request;
    const { processor } = place;
    checkId(invocationId);
    await requireLeader(processor).confirm();
    const endedWait =
      madeAtMs === undefined ? undefined : await findEndedWait(request, madeAtMs, place);
    const { state, metadata } = await processor.store.readStored((stored) => ({
      state: stateOfAwaited(stored, request),
      metadata: stored.invocations.get(invocationId)?.metadata,
    }));
    const mayRepeat = digest !== undefined && state !== "open";
    const result = mayRepeat
      ? await processor.store.read((decrypted) => resultOfAwaited(decrypted, request))
      : undefined;
    const { scope, service, key } = metadata?.target ?? {};
    const isRepeat = result && digestOfResult(result) === digest;
    return { state, createdAtMs: metadata?.createdAtMs, scope, service, key, isRepeat, endedWait };
  },
};

/** Stands for an answer between nodes, so that a body does not travel twice. */
export function digestOfResult(result: InvocationResult): string {
  const digest = createHash("sha256").update(result.kind);
  if (result.kind === "success") return digest.update(result.value).digest("base64");
  return digest.update(`${result.failure.code} ${result.failure.message}`).digest("base64");
}

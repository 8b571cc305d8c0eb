/** Asks the leader what has become of the invocation that a signed link is for. */
import { field, message, optional, string, uint, word } from "#base/wire-codec";
import type { InvocationId } from "#core/model/index";
import { invocationIdCodec } from "#core/records/model-codec";
import { type AwaitedState, stateOfAwaited } from "#core/state-machine/index";
import { checkId } from "../routing/incoming-check.ts";
import { type Asked, type LeaderQuestion, requireLeader } from "./leader-question.ts";

export interface LinkSubject {
  readonly invocationId: InvocationId;
  /** The index of an awakeable. */
  readonly signal: number | undefined;
  readonly promise: string | undefined;
}

export interface LinkFacts {
  readonly state: AwaitedState;
  /** When the invocation was accepted; undefined if there is none. */
  readonly createdAtMs: number | undefined;
  /** The scope of the invocation. Leaders of earlier releases leave it out. */
  readonly scope: string | undefined;
}

export const LINK: LeaderQuestion<Asked & LinkSubject, LinkFacts> = {
  service: "partition.link",
  request: message({
    partitionId: field(1, uint),
    invocationId: field(2, invocationIdCodec),
    signal: optional(3, uint),
    promise: optional(4, string),
  }),
  answer: message({
    state: field(1, word("open", "answered", "ended", "unknown")),
    createdAtMs: optional(2, uint),
    scope: optional(3, string),
  }),
  async find(request, { processor }) {
    checkId(request.invocationId);
    await requireLeader(processor).confirm();
    return await processor.store.readStored((stored) => {
      const metadata = stored.invocations.get(request.invocationId)?.metadata;
      const state = stateOfAwaited(stored, request);
      return { state, createdAtMs: metadata?.createdAtMs, scope: metadata?.target.scope };
    });
  },
};

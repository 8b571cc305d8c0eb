import { serviceInstanceKeyOf } from "#core/model/index";
import { type PartitionState, storedResultReply } from "#core/state-machine/index";
import type { PartitionReply, PartitionRequest } from "../client.ts";

/** A request that is served from the tables, without a record. */
export type ReadRequest = Extract<
  PartitionRequest,
  { readonly kind: "get-invocation-output" | "peek-promise" }
>;

export function serveReadRequest(state: PartitionState, request: ReadRequest): PartitionReply {
  return request.kind === "peek-promise" ? peek(state, request) : readOutput(state, request);
}

function readOutput(state: PartitionState, { invocationId }: ReadRequest): PartitionReply {
  const status = state.invocations.get(invocationId);
  if (status === undefined) return { kind: "not-found" };
  if (status.kind !== "completed") return { kind: "not-completed" };
  return storedResultReply(invocationId, status);
}

function peek(
  state: PartitionState,
  { invocationId, instance, promise }: ReadRequest & { readonly kind: "peek-promise" },
): PartitionReply {
  const result = state.objects.promise(serviceInstanceKeyOf(instance), promise)?.result;
  if (result === undefined) return { kind: "not-completed" };
  return { kind: "result", invocationId, target: undefined, result, expiresAtMs: undefined };
}

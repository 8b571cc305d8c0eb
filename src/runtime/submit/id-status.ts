/** Asks a partition's leader whether the id of an invocation or a call group is in use. */
import type { InvocationId, InvocationMetadata } from "#core/model/index";
import type { OwnedCall } from "#core/model/security/tenant-of-call";
import { leavesKeyFree } from "#core/state-machine/index";
import type { Inspector, InspectorClient } from "#runtime/partition/index";
import { queryInspector } from "#runtime/partition/inspection/inspectors";

interface IdStatus {
  /** Whether an invocation has this id, which makes a request with the same id a duplicate. */
  readonly isTaken: boolean;
  /**
   * The unfinished invocation that has the queried id, or that runs for the queried call group.
   * Undefined if there is none.
   */
  readonly unfinishedId?: InvocationId | undefined;
  /** Says whose the invocation is. Leaders before 0.7.0 omit it, and their calls have no tenant. */
  readonly owner?: OwnedCall;
}

const INSPECTOR = "records.id-status";

export const ID_STATUS_INSPECTORS: Readonly<Record<string, Inspector>> = {
  [INSPECTOR]: async ({ readStored }, request) =>
    readStored((state): IdStatus => {
      const id = request as InvocationId;
      const status = state.invocations.get(id);
      if (status === undefined)
        return { isTaken: false, unfinishedId: state.groups.get(id)?.runner?.id };
      const owner = ownerOf(status.metadata);
      if (status.kind === "completed") return { isTaken: !leavesKeyFree(id, status), owner };
      return { isTaken: true, unfinishedId: id, owner };
    }),
};

export function readIdStatus(
  partitions: Pick<InspectorClient, "inspect" | "partitionOf">,
  id: InvocationId,
): Promise<IdStatus> {
  const partitionId = partitions.partitionOf(id);
  return queryInspector(partitions, { partitionId, name: INSPECTOR, request: id });
}

function ownerOf({ target, invokedBy, flow }: InvocationMetadata): OwnedCall {
  return { target, invokedBy, flow: { tenant: flow?.tenant, isShared: flow?.isShared } };
}

import type { InvocationStatusCount } from "#core/api-types/lists";
import type { OperationRefusal, PartitionReply } from "#runtime/partition/index";
import type { InvocationOperationRequest } from "../invocation-operation.ts";

/**
 * Predicts a partition's reply to an operation from the invocation's indexed status, without
 * contacting the partition.
 */
export function predictOperationReply(
  request: InvocationOperationRequest,
  group: Omit<InvocationStatusCount, "count" | "examples">,
): PartitionReply {
  const { status } = group;
  const isOver = status === "completed";
  const hasStarted = !isOver && status !== "pending" && status !== "scheduled";
  const isBackInQueue = status === "pending" && group.has_run;
  switch (request.kind) {
    case "cancel-invocation":
    case "kill-invocation":
      return isOver ? { kind: "already-completed" } : ACCEPTED;
    case "pause-invocation":
      return hasStarted || isBackInQueue ? ACCEPTED : refused({ kind: "not-running" });
    case "resume-invocation": {
      if (isOver) return { kind: "already-completed" };
      if (isBackInQueue) return ACCEPTED;
      if (!hasStarted) return refused({ kind: "not-started" });
      const moves = request.deployment.kind !== "keep";
      const isAtRest = status === "paused" || status === "suspended";
      return moves && !isAtRest ? refused({ kind: "deployment-not-changeable" }) : ACCEPTED;
    }
    case "restart-invocation":
      if (group.is_restarted) return refused({ kind: "already-restarted" });
      if (hasStarted) return refused({ kind: "still-running" });
      if (!isOver) return refused({ kind: "not-started" });
      if (group.is_workflow) return refused({ kind: "unsupported-restart" });
      return group.has_journal ? ACCEPTED : refused({ kind: "input-not-available" });
    case "purge-invocation":
    case "purge-journal":
      return isOver ? ACCEPTED : { kind: "not-completed-yet" };
  }
}

const ACCEPTED: PartitionReply = { kind: "accepted" };

function refused(reason: OperationRefusal): PartitionReply {
  return { kind: "refused", reason };
}

import { formatDuration } from "#base/duration";
import type { Conditions } from "#core/conditions/condition-table";
import type { NodeExportingElsewhere } from "./folder-check.ts";
import type { ExportProblem } from "./snapshot-exporter.ts";

export interface SnapshotFindings {
  readonly problems: readonly ExportProblem[];
  readonly strays: readonly NodeExportingElsewhere[];
}

/** Reports the current snapshot problems as conditions, and clears the others. */
export function reportSnapshotConditions(
  conditions: Conditions,
  { problems, strays }: SnapshotFindings,
): void {
  const failed = problems.filter(({ failure }) => failure !== undefined);
  const late = problems.filter(({ failure }) => failure === undefined);
  conditions.replace(
    "SNAPSHOT_FAILED",
    failed.map(({ partitionId: partition, failure = "" }) => ({ partition, detail: failure })),
  );
  conditions.replace(
    "SNAPSHOT_LATE",
    late.map(({ partitionId: partition, ageMs }) => ({
      partition,
      detail: `the newest one is ${formatDuration(ageMs)} old`,
    })),
  );
  conditions.replace(
    "SNAPSHOTS_SCATTERED",
    strays.map(({ nodeId: node, location }) => ({
      node,
      detail:
        location === undefined
          ? `node ${node} has no worker.snapshots.destination`
          : `node ${node} has another folder at ${location}`,
    })),
  );
}

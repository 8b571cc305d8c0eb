import type { NodeParts } from "../feature.ts";

const MS_PER_SECOND = 1_000;

/** Reports the loops that read whole tables: their ages as metrics, and their problems. */
export function openBackgroundScans({ host, world, metrics, conditions }: NodeParts) {
  metrics.partition.scanAge.from(() =>
    host.scans.agesMs().map(([scan, ageMs]) => [[scan], ageMs / MS_PER_SECOND]),
  );
  metrics.partition.replicasEqualAge.from(() =>
    [...host.leaderStatistics()].flatMap(([id, { equalAtMs }]) => {
      if (equalAtMs === undefined) return [];
      return [[[`${id}`], Math.max(0, world.clock.nowMs() - equalAtMs) / MS_PER_SECOND] as const];
    }),
  );
  return {
    reportConditions(): void {
      const byPartition = Map.groupBy(host.scanProblems(), ({ partition }) => partition);
      const findings = Array.from(byPartition, ([partition, problems]) => ({
        ...(partition !== undefined && { partition }),
        detail: problems.map(({ scan, reason }) => `${scan}: ${reason}`).join("; "),
      }));
      conditions.replace("BACKGROUND_SCAN_STUCK", findings);
    },
  };
}

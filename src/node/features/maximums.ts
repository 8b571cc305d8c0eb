import type { Feature, NodeParts } from "../feature.ts";
import { findNearMaximums } from "../health/maximums.ts";
import type { NodeRules } from "./rules.ts";

const TICKS_PER_CHECK = 10;

/** Reports the maximums that the cluster is about to reach. */
export function openMaximumNotices(parts: NodeParts & { rules: NodeRules }): Feature {
  const { cluster, registry, rules, keys, conditions, logger, world } = parts;
  // The checks bypass `parts.documents`, whose metrics would count them as reads.
  const sources = { documents: cluster.metadata, registry, rules: rules.registry, keys };
  let ticks = 0;
  return {
    reportConditions(): void {
      if (ticks++ % TICKS_PER_CHECK !== 0) return;
      findNearMaximums({ ...sources, nowMs: world.clock.nowMs() }).then(
        (findings) => conditions.replace("MAXIMUM_NEAR", findings),
        (error: unknown) => logger.warn("Cannot check the maximums of the cluster", { error }),
      );
    },
  };
}

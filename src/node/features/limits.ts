import { errorMessage } from "#base/error-message";
import { LimitWatch, limitInspectors, scanLevels } from "#runtime/partition/index";
import type { NodeParts } from "../feature.ts";
import { observeLimits } from "../metrics/limit-metrics.ts";

/** Shows what limits have in use: in the admin API, in metrics and as a condition. */
export function openLimits({ host, world, metrics, conditions, logger }: NodeParts) {
  const watch = new LimitWatch(host, world.clock);
  observeLimits(metrics, world.clock, () => watch.uses);
  return {
    routeServices: {
      limitUsage: { levels: () => scanLevels(host), history: () => watch.history() },
    },
    inspectors: { ...limitInspectors(world.clock), ...watch.inspectors },
    reportConditions(): void {
      const detail = watch.stuck.join(", ");
      conditions.replace("LIMIT_BACKING_OFF", detail === "" ? [] : [{ detail }]);
      // A partition may close while it is read. The next sample leaves it out.
      watch.look().catch((error: unknown) => {
        logger.debug("The limits could not be sampled", { error: errorMessage(error) });
      });
    },
  };
}

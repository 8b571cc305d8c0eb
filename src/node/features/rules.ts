import { eventRulesOf } from "#core/state-machine/index";
import type { Inspector } from "#runtime/partition/index";
import { RuleRegistry } from "#runtime/schema/index";
import type { NodeParts } from "../feature.ts";

/** Asks a partition which rules of events it follows. */
export const RULES_INSPECTOR = "events.rules";
/** Asks a partition which limits it follows, of those with the given patterns. */
export const LIMITS_INSPECTOR = "rules.limits";

export type NodeRules = Awaited<ReturnType<typeof openRules>>;

/** Follows the rules of flow control. `events.ts` passes them on to the partitions. */
export async function openRules({ world, logger, documents, cluster }: NodeParts) {
  const registry = await RuleRegistry.open({
    documents,
    clock: world.clock,
    logger: logger.child({ component: "schema" }),
    format: () => cluster.format,
  });
  const inspect: Inspector = ({ read }) => read((state) => eventRulesOf(state.rules()));
  const inspectLimits: Inspector = ({ read }, patterns) => {
    const asked = new Set(patterns as readonly string[]);
    return read((state) =>
      state.rules().filter((rule) => rule.kind === "limit" && asked.has(rule.pattern)),
    );
  };
  return {
    registry,
    routeServices: { rules: registry },
    inspectors: { [RULES_INSPECTOR]: inspect, [LIMITS_INSPECTOR]: inspectLimits },
    close: () => registry.close(),
  };
}

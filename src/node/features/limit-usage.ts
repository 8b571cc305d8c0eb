import { sleep } from "#async/sleep";
import { errorMessage } from "#base/error-message";
import type { BudgetSource } from "#runtime/calls/budget-source";
import { builtInBudgetCalls } from "#runtime/invoker/index";
import {
  BudgetReader,
  budgetInspectors,
  describeStall,
  holderInspectors,
  LimitUsageMonitor,
  limitInspectors,
  StallMonitor,
  scanLimitLevels,
} from "#runtime/partition/index";
import type { SchemaView } from "#runtime/schema/index";
import { limitScopesOf } from "#runtime/schema/limit-scopes";
import type { NodeParts } from "../feature.ts";
import { observeCallGroups, observeLimits } from "../metrics/limit-metrics.ts";

/**
 * The most stalled limits or call groups that the health report of one partition describes. `stet
 * causes list` shows more.
 */
const DESCRIBED_MAX = 3;

/**
 * Reports the usage of flow-control limits and call groups: in the admin API, in metrics and as
 * health conditions.
 */
export function openLimitUsage(parts: NodeParts) {
  const { host, world, metrics, conditions, logger, registry } = parts;
  const watch = new LimitUsageMonitor(host, world.clock);
  const stalls = new StallMonitor(host, world.clock, () => hasGroups(registry.view()));
  observeLimits(metrics, world.clock, () => watch.uses);
  observeCallGroups(metrics, () => stalls.groups);
  const calls = {
    isHeld: (service: string) => parts.released()?.has(service) === false,
    pause: () => sleep(world.scheduler, 0),
  };
  const named = (texts: readonly string[]) =>
    texts.length > 0 ? [{ detail: texts.join(", ") }] : [];
  const budgets = openBudgets(parts);
  return {
    budgets,
    routeServices: {
      budgets,
      limitUsage: {
        levels: () => scanLimitLevels(host),
        history: () => watch.history(),
        stalls: () => stalls.all(),
        coordinators: host,
      },
    },
    inspectors: {
      ...limitInspectors(world.clock),
      ...budgetInspectors(world.clock),
      ...holderInspectors(calls),
      ...watch.inspectors,
      ...stalls.inspectors,
    },
    reportConditions(): void {
      conditions.replace("LIMIT_BACKING_OFF", named(watch.stuck));
      conditions.replace("BUDGET_SPENT", named(watch.spent));
      conditions.replace(
        "LIMIT_STALLED",
        stalls.stalls.map(([partition, all]) => {
          const more = all.length > DESCRIBED_MAX ? "; and more" : "";
          return {
            partition,
            detail: all.slice(0, DESCRIBED_MAX).map(describeStall).join("; ") + more,
          };
        }),
      );
      for (const each of [watch, stalls]) {
        // A partition may close while it is read. The next sample leaves it out.
        each.sampleIfDue().catch((error: unknown) => {
          logger.debug("The limits could not be sampled", { error: errorMessage(error) });
        });
      }
    },
  };
}

/** Lets handlers query budgets, and returns the source from which the APIs read them. */
function openBudgets({ host, cluster, registry, deployments }: NodeParts): BudgetSource {
  const reader = new BudgetReader(host, () => cluster.format);
  const limitScopes = () => limitScopesOf(registry.view());
  const read = (path: string) => reader.readAfterReports(path);
  deployments.budgets = builtInBudgetCalls({ read, limitScopes });
  return { read: (path) => reader.read(path), limitScopes };
}

function hasGroups(schema: SchemaView): boolean {
  return schema
    .serviceNames()
    .some((service) =>
      schema
        .handlerNames(service)
        .some((name) => schema.resolveHandler(service, name)?.flow?.group),
    );
}

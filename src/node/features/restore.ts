import { registerResumeRpcs } from "#backup/restore/pause";
import { registerRestoreReport } from "#backup/restore/report";
import { restoredSubscriptionNote } from "#connectors/subscriptions/after-restore";
import { describeRestoredRelease } from "#runtime/releases/after-restore";
import type { Feature, NodeParts } from "../feature.ts";
import { findRestoredReleases } from "./releases.ts";
import type { NodeSubscriptions } from "./subscriptions.ts";

/** Lets operators resume a cluster that was restored in the paused state. */
export function openClusterResume({ cluster, registry }: NodeParts): Feature {
  registerResumeRpcs(cluster, registry);
  return {};
}

/** Reports to operators what the cluster was restored from, and what it has lost. */
export function openRestoreReport(
  parts: NodeParts & { subscriptions: NodeSubscriptions },
): Feature {
  registerRestoreReport(parts.cluster, parts.lostWaits, async () => {
    const subscriptions = await parts.subscriptions.service.list();
    const { releases = [] } = (await parts.registry.latest()).document;
    return [
      ...subscriptions.flatMap((each) => restoredSubscriptionNote(each) ?? []),
      ...(await findRestoredReleases(parts, releases)).map(describeRestoredRelease),
    ];
  });
  return {};
}

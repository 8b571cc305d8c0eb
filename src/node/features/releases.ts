/**
 * Gradual releases on a node. Every node reports its counts, and the leader of the first partition
 * runs the controller.
 */
import { decodeJson, encodeJson } from "#base/json-bytes";
import { readRestoreOrigin } from "#cluster";
import {
  ReleaseController,
  type ReleaseCounts,
  releaseNeedsController,
} from "#runtime/releases/release-controller";
import { isStillStuck } from "#runtime/releases/still-stuck";
import type { ReleaseCohort } from "#runtime/releases/tally";
import { isReleaseRunning, type Release, releaseNameOf } from "#runtime/schema/release";
import { announceReleaseChange, type ReleaseAnnouncerParts } from "../announce-release.ts";
import { askEveryNode } from "../ask-nodes.ts";
import type { NodeParts } from "../feature.ts";
import type { NodeRegistrySync } from "./registry.ts";

const COUNTS_SERVICE = "releases.counts";

interface CountsRequest {
  readonly release: string;
  /** The version of the registry that the calling node has. */
  readonly version: number;
}

export function openReleases(parts: ReleaseAnnouncerParts & { registrySync: NodeRegistrySync }) {
  const { registry, cluster, host, world, deployments } = parts;
  const controller = new ReleaseController({
    registry,
    clock: world.clock,
    scheduler: world.scheduler,
    logger: parts.logger.child({ component: "releases" }),
    isController: () => host.processor(host.partitionOfKey(0n))?.isLeader === true,
    count: (release) => collectCounts(parts, release),
    isInherited: async (release) => (await findRestoredReleases(parts, [release])).length > 0,
    announce: (release, index) => announceReleaseChange(parts, release, index),
  });
  deployments.refreshSchema = parts.registrySync.catchUp;
  cluster.calls.register(COUNTS_SERVICE, async (payload) => {
    const { release, version } = decodeJson<CountsRequest>(payload);
    if (registry.view().version < version) await registry.refresh();
    await deployments.trials.review(release, (call) => isStillStuck(host, call));
    return encodeJson(deployments.trials.cohortsOf(release));
  });
  const follow = (): void => {
    const { releases = [] } = registry.view().document;
    deployments.trials.retain(releases.filter(isReleaseRunning));
    if (releases.some(releaseNeedsController)) controller.wake();
  };
  const unwatch = registry.onChange(follow);
  return {
    routeServices: { releases: controller },
    start: follow,
    reportConditions: () => parts.conditions.replace("RELEASE_FAILING", controller.findings()),
    close() {
      unwatch();
      controller.close();
    },
  };
}

/**
 * Returns the running gradual releases that this cluster inherited through a restore, and that no
 * operator has confirmed since.
 */
export async function findRestoredReleases(
  { cluster, registry }: NodeParts,
  releases: readonly Release[],
): Promise<readonly Release[]> {
  const foreign = releases.filter(
    (each) => isReleaseRunning(each) && each.chosenIn !== registry.fingerprint,
  );
  // Also check that this cluster was restored: a release started by an older Stet version does not
  // record its cluster, and so always seems to come from another.
  return foreign.length > 0 && (await readRestoreOrigin(cluster.metadata)) !== undefined
    ? foreign
    : [];
}

async function collectCounts(
  { cluster, registry }: NodeParts,
  release: Release,
): Promise<ReleaseCounts> {
  const request: CountsRequest = {
    release: releaseNameOf(release),
    version: registry.view().version,
  };
  const answers = await askEveryNode<readonly ReleaseCohort[]>(cluster, COUNTS_SERVICE, request);
  return {
    cohorts: answers.flatMap(({ answer }) => answer ?? []),
    silentNodes: answers.filter(({ problem }) => problem !== undefined).map(({ nodeId }) => nodeId),
  };
}

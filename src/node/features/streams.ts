import { errorMessage } from "#base/error-message";
import { deferToNextLoopTurn } from "#cluster";
import { formatAllows } from "#core/records/formats";
import { AttemptFinder } from "#runtime/streams/attempt-finder";
import { LiveDrafts } from "#runtime/streams/live-drafts";
import { StreamService } from "#runtime/streams/stream-service";
import type { NodeParts } from "../feature.ts";

/**
 * Opens the services that write and read streams and that pass on the signs of life of steps, and
 * creates the keys that sign tokens.
 */
export function openStreams(parts: NodeParts) {
  const { host, world, configuration, cluster, keys } = parts;
  const service = new StreamService({
    host,
    bounds: configuration.streams.bounds,
    clock: world.clock,
    scheduler: world.scheduler,
    random: world.random,
    defer: world.cluster.platform?.defer ?? deferToNextLoopTurn,
    format: () => cluster.format,
    encryption: () => keys?.encryption,
    isHeld: () => parts.released()?.size === 0,
  });
  const attempts = new AttemptFinder({
    nodeId: cluster.membership.self.nodeId,
    calls: cluster.calls,
    take: (sign) => parts.deployments.signsOfLife.take(sign),
    holdersOf: (id) => cluster.table.holdersOf(host.partitionOf(id)),
  });
  const drafts = new LiveDrafts({ host, attempts, clock: world.clock, scheduler: world.scheduler });
  const createKeys = keyMaker(parts);
  createKeys();
  return { service, attempts, drafts, reportConditions: createKeys, close: () => drafts.close() };
}

/**
 * Returns a function that creates the signing keys if they are missing. A handler's call cannot
 * wait for a metadata write, so the keys are created in advance.
 */
function keyMaker({ signingKeys, cluster, keys, logger }: NodeParts): () => void {
  let isBusy = false;
  return () => {
    if (signingKeys.generation !== undefined || isBusy) return;
    // Wait until streams are enabled. If the cluster is about to turn on encryption, also wait for
    // that, so that the signing keys are never stored in plaintext.
    if (!formatAllows(cluster.format, "streams") || keys?.encryption.isActive === false) return;
    isBusy = true;
    void signingKeys
      .create()
      .catch((error: unknown) => {
        logger.debug("The signing keys are not stored yet", { error: errorMessage(error) });
      })
      .finally(() => {
        isBusy = false;
      });
  };
}

/** Configuration as the components of a node take it. */

import type { ClusterTiming } from "#cluster";
import { PROTOCOL_VERSION_MAX } from "#core/service-protocol/index";
import type { FeatureConfiguration, StetConfiguration } from "#platform/config/index";
import type { FlowFeatures } from "#runtime/calls/scope-checks";
import type { SchemaDefaults } from "#runtime/schema/index";

/** What services get that say nothing themselves. */
export function schemaDefaults({ invocation }: StetConfiguration): SchemaDefaults {
  const { retryPolicy } = invocation;
  return {
    ...invocation.serviceOptions,
    retryPolicy: {
      initialIntervalMs: retryPolicy.initialIntervalMs,
      factor: retryPolicy.exponentiationFactor,
      maxIntervalMs: retryPolicy.maxIntervalMs,
      maxAttempts: retryPolicy.attemptsMax,
      onMaxAttempts: retryPolicy.onMaxAttempts,
    },
    maxima: { ...invocation.optionMaxima, retryMaxAttempts: invocation.retryAttemptsClamp },
  };
}

/** Features by the names under which clients ask for them. */
export function publishedFeatures(
  features: FeatureConfiguration,
): Readonly<Record<string, boolean>> {
  return {
    vqueues: features.vqueues,
    protocol_v7: features.protocolV7,
    unique_random_seeds: features.uniqueRandomSeeds,
    controlled_idempotent_sharding: features.controlledIdempotentSharding,
    scoped_virtual_objects: features.scopedVirtualObjects,
  };
}

/** What calls may ask for, whichever way they come in. */
export function flowFeatures({ features }: StetConfiguration): FlowFeatures {
  return { scopes: features.vqueues, scopedVirtualObjects: features.scopedVirtualObjects };
}

/** The newest version of the service protocol that new invocations may use. */
export function protocolVersionMax({ features }: StetConfiguration): number {
  return features.protocolV7 ? PROTOCOL_VERSION_MAX : PROTOCOL_VERSION_MAX - 1;
}

/** Times of the cluster, as configured. */
export function clusterTiming({ node, raft }: StetConfiguration): Partial<ClusterTiming> {
  return {
    tickMs: raft.tickIntervalMs,
    electionTicks: raft.electionTicks,
    heartbeatTicks: raft.heartbeatTicks,
    replicaDeadAfterMs: raft.replicaDeadAfterMs,
    leaderBalanceIntervalMs: raft.leaderBalanceIntervalMs,
    initializationMs: node.initializationTimeoutMs,
  };
}

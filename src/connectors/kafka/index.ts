/** Named Kafka clusters. `client/` and `consumer/` are loaded on first use. */
export type { KafkaWorld } from "./client/wire.ts";
export { type GuardedCluster, type KafkaCluster, KafkaClusters } from "./cluster-registry.ts";
export { findIneffective, type Properties } from "./properties.ts";
export type { KafkaMessage, KafkaSender } from "./sender-types.ts";

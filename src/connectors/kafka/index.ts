/** Named Kafka clusters. `client/` and `consumer/` are loaded on first use. */
export type { KafkaEnvironment } from "./client/wire.ts";
export {
  type KafkaCluster,
  KafkaClusterRegistry,
  type StoredKafkaCluster,
} from "./cluster-registry.ts";
export { findIneffectiveProperties, type KafkaProperties } from "./properties.ts";
export type { KafkaMessage, KafkaSender } from "./sender-types.ts";

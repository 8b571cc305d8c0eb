/** The interface through which the rest of a node writes to Kafka. */

export interface KafkaMessage {
  /** The key selects the partition in the same way as in Kafka's Java client. */
  readonly key?: Uint8Array | string | undefined;
  /** Null is a tombstone. */
  readonly value: Uint8Array | string | null;
  readonly headers?: Readonly<Record<string, Uint8Array | string>> | undefined;
}

export interface KafkaSender {
  /**
   * Resolves when all in-sync replicas have all messages. Messages with the same key keep their
   * order. After a failure some may be written, so a retry can repeat them.
   *
   * @throws ServerError `KAFKA_CLUSTER_NOT_FOUND`, `KAFKA_UNAVAILABLE`, `KAFKA_MESSAGE_REFUSED`
   */
  send(cluster: string, topic: string, messages: readonly KafkaMessage[]): Promise<void>;
  /**
   * Whether a Kafka cluster of this name exists, in the registry or in the node's configuration.
   */
  knows(cluster: string): Promise<boolean>;
}

import { defineErrors } from "./error-definition.ts";

/** Errors of registering Kafka clusters and of writing to them. */
export const KAFKA_ERRORS = defineErrors({
  KAFKA_CLUSTER_NOT_FOUND: {
    status: 404,
    meaning: "No Kafka cluster has this name",
    advice: "Correct the name, or register the cluster; stet kafka-clusters list shows all",
  },
  KAFKA_CLUSTER_CONFLICT: {
    status: 409,
    meaning: "The Kafka cluster exists already, comes from the configuration, or has subscriptions",
    advice: "Choose another name, change the configuration, or remove the subscriptions first",
  },
  KAFKA_PROPERTIES_INVALID: {
    status: 400,
    meaning: "A property of a Kafka cluster or subscription is missing or has a wrong value",
    advice: "Correct the property that the message names",
  },
  KAFKA_UNAVAILABLE: {
    status: 503,
    meaning: "The brokers cannot be reached, refuse the credentials, or do not have the topic",
    advice: "Check what the message names, and try again",
  },
  KAFKA_MESSAGE_REFUSED: {
    status: 400,
    meaning: "The topic does not take the message, usually because it is too large",
    advice: "Send a smaller message, or raise max.message.bytes of the topic",
  },
});

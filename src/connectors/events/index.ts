/** Outgoing events: destinations and rules, and the delivery of webhooks and Kafka messages. */
export type { DeliverySettings, EventDestination, StoredEventRule } from "./event-book.ts";
export { validSecrets, withNewestWebhooks } from "./event-book.ts";
export type { ChangedDestination } from "./event-service.ts";
export { EventService } from "./event-service.ts";
export { findHeaderProblem } from "./outgoing-event.ts";
export { findSecretProblem } from "./webhook.ts";

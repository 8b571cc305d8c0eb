/** Outgoing events: destinations and rules, and the delivery of webhooks and Kafka messages. */

export type { DestinationChangeResult } from "./event-service.ts";
export { EventService } from "./event-service.ts";
export type { DeliverySettings, EventDestination, StoredEventRule } from "./events-document.ts";
export { keepLatestWebhookSecrets, unexpiredSecrets } from "./events-document.ts";
export { findHeaderProblem } from "./outgoing-event.ts";
export { findSecretProblem } from "./webhook.ts";

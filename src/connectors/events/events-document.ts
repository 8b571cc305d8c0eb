/** The metadata document with event destinations and rules, and the functions that change it. */
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Secret, SecretHeader } from "#base/secret";
import { ServerError } from "#core/errors/index";
import type { EventRule } from "#core/state-machine/index";

export const DESTINATIONS_MAX = 256;
export const EVENT_RULES_MAX = 64;
export const EVENTS_DOCUMENT_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Maximum number of rotated-out signing secrets of a webhook. Each adds a signature to every
 * request.
 */
const OLD_SECRETS_MAX = 4;

export interface SigningSecret {
  readonly text: Secret;
  /** Undefined for the current secret. */
  readonly expiresAtMs?: number | undefined;
}

export interface Webhook {
  readonly type: "webhook";
  /** The URL is a secret because many webhook URLs contain a token. */
  readonly url: Secret;
  readonly headers: readonly SecretHeader[];
  /** The signing secrets, with the current one first. */
  readonly secrets: readonly SigningSecret[];
}

export interface KafkaEventReceiver {
  readonly type: "kafka";
  readonly cluster: string;
  readonly topic: string;
}

/** The timeout, concurrency, retry and retention settings of a destination. */
export interface DeliverySettings {
  readonly timeoutMs: number;
  /** Maximum number of concurrent deliveries on each node. */
  readonly concurrency: number;
  readonly retryInitialMs: number;
  readonly retryMaxMs: number;
  /** An event that is at least this old becomes a dead letter when it fails. */
  readonly retryForMs: number;
  /** The time for which delivered events and dead letters are kept. */
  readonly retentionMs: number;
}

export const DEFAULT_DELIVERY_SETTINGS: DeliverySettings = {
  timeoutMs: 15_000,
  concurrency: 64,
  retryInitialMs: 1_000,
  retryMaxMs: 10 * 60_000,
  retryForMs: 24 * 3_600_000,
  retentionMs: 7 * 24 * 3_600_000,
};

export interface EventDestination extends DeliverySettings {
  readonly name: string;
  readonly receiver: Webhook | KafkaEventReceiver;
}

export interface StoredEventRule extends Omit<EventRule, "kind" | "retentionMs"> {
  /**
   * If true, the rule sends an event when a gradual release is promoted. Only the release
   * controller acts on this flag and on `onRolledBack`; partitions receive neither.
   */
  readonly onPromoted?: boolean | undefined;
  readonly onRolledBack?: boolean | undefined;
}

/** All destinations and rules. The object is immutable: each change makes a copy. */
export interface EventsDocument {
  readonly destinations: readonly EventDestination[];
  readonly rules: readonly StoredEventRule[];
}

export const EVENTS_DOCUMENT_FORMAT = {
  empty: { destinations: [], rules: [] } as EventsDocument,
  bytesMax: EVENTS_DOCUMENT_BYTES_MAX,
};

/** Returns a copy of the document with `change` applied to every webhook secret. */
export function mapWebhookSecrets(
  document: EventsDocument,
  change: (secret: Secret) => Secret,
): EventsDocument {
  const destinations = document.destinations.map((destination): EventDestination => {
    const { receiver } = destination;
    if (receiver.type !== "webhook") return destination;
    const url = change(receiver.url);
    const headers = receiver.headers.map(([name, value]) => [name, change(value)] as const);
    const secrets = receiver.secrets.map((each) => ({ ...each, text: change(each.text) }));
    return { ...destination, receiver: { ...receiver, url, headers, secrets } };
  });
  return { ...document, destinations };
}

/** @throws ServerError `DESTINATION_NOT_FOUND` */
export function findDestination({ destinations }: EventsDocument, name: string): EventDestination {
  const found = destinations.find((each) => each.name === name);
  if (found !== undefined) return found;
  throw new ServerError("DESTINATION_NOT_FOUND", `There is no destination '${name}'`);
}

/**
 * Returns a copy of the document with a destination added or replaced.
 * @throws ServerError `EVENT_SETTINGS_FULL`
 */
export function withDestination(
  document: EventsDocument,
  destination: EventDestination,
): EventsDocument {
  const destinations = replace(document.destinations, destination);
  requireWithinLimit(destinations, DESTINATIONS_MAX, "destinations");
  return { ...document, destinations };
}

/**
 * Returns a copy of the document without the named destination.
 * @throws ServerError `DESTINATION_NOT_FOUND`, `DESTINATION_IN_USE`
 */
export function withoutDestination(document: EventsDocument, name: string): EventsDocument {
  const found = findDestination(document, name);
  const users = document.rules.filter((rule) => rule.destination === name).map((rule) => rule.name);
  if (users.length > 0) {
    const text = `These rules send to '${name}': ${users.join(", ")}. Delete them first`;
    throw new ServerError("DESTINATION_IN_USE", text);
  }
  return { ...document, destinations: document.destinations.filter((each) => each !== found) };
}

/**
 * Returns a copy of the document with an event rule added or replaced.
 * @throws ServerError `DESTINATION_NOT_FOUND`, `EVENT_SETTINGS_FULL`
 */
export function withRule(document: EventsDocument, rule: StoredEventRule): EventsDocument {
  findDestination(document, rule.destination);
  const rules = replace(document.rules, rule);
  requireWithinLimit(rules, EVENT_RULES_MAX, "event rules");
  return { ...document, rules };
}

/**
 * Returns a copy of the document without the named event rule.
 * @throws ServerError `EVENT_RULE_NOT_FOUND`
 */
export function withoutRule(document: EventsDocument, name: string): EventsDocument {
  const rules = document.rules.filter((rule) => rule.name !== name);
  if (rules.length < document.rules.length) return { ...document, rules };
  throw new ServerError("EVENT_RULE_NOT_FOUND", `There is no event rule '${name}'`);
}

/**
 * Returns the secrets with a new one in front. Up to `OLD_SECRETS_MAX` earlier secrets remain, and
 * expire by the end of the overlap at the latest.
 */
export function rotateSecrets(
  secrets: readonly SigningSecret[],
  text: Secret,
  { nowMs, overlapMs }: { readonly nowMs: number; readonly overlapMs: number },
): readonly SigningSecret[] {
  const endMs = nowMs + overlapMs;
  const old = secrets
    .map((secret) => ({ ...secret, expiresAtMs: Math.min(secret.expiresAtMs ?? endMs, endMs) }))
    .filter(({ expiresAtMs }) => expiresAtMs > nowMs);
  return [{ text }, ...old.slice(0, OLD_SECRETS_MAX)];
}

/**
 * Returns a restored events document with each webhook's URL, headers and secrets taken from the
 * newest document, because a restore does not roll back the webhooks' receivers.
 */
export function keepLatestWebhookSecrets(restored: Uint8Array, newest: Uint8Array): Uint8Array {
  // Secrets are copied in their stored form, without decryption.
  const decode = decodeJson<EventsDocument>;
  const [document, { destinations: later }] = [decode(restored), decode(newest)];
  const destinations = document.destinations.map((destination) => {
    const receiver = later.find(({ name }) => name === destination.name)?.receiver;
    const isWebhook = destination.receiver.type === "webhook" && receiver?.type === "webhook";
    return isWebhook ? { ...destination, receiver } : destination;
  });
  return encodeJson({ ...document, destinations });
}

/** Returns the signing secrets that have not expired. */
export function unexpiredSecrets({ secrets }: Webhook, nowMs: number): readonly SigningSecret[] {
  return secrets.filter(({ expiresAtMs = Number.POSITIVE_INFINITY }) => expiresAtMs > nowMs);
}

/** Returns the rules in the form that partitions apply. */
export function partitionRulesOf(document: EventsDocument): readonly EventRule[] {
  return document.rules.map(({ onPromoted, onRolledBack, ...rule }) => {
    const { retentionMs } = findDestination(document, rule.destination);
    return { ...rule, kind: "event", retentionMs };
  });
}

function replace<T extends { readonly name: string }>(items: readonly T[], item: T): readonly T[] {
  const others = items.filter(({ name }) => name !== item.name);
  return [...others, item].sort((left, right) => (left.name < right.name ? -1 : 1));
}

function requireWithinLimit(items: readonly unknown[], max: number, what: string): void {
  if (items.length <= max) return;
  throw new ServerError("EVENT_SETTINGS_FULL", `A cluster can have ${max} ${what}`);
}

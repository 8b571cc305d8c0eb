/** The metadata document with event destinations and rules, and the functions that change it. */
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Secret, SecretHeader } from "#base/secret";
import { ServerError } from "#core/errors/index";
import type { EventRule } from "#core/state-machine/index";

const DESTINATIONS_MAX = 256;
const RULES_MAX = 64;
/** The number is limited because each old secret adds a signature to every request. */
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

export interface KafkaTopic {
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

export const DEFAULT_SETTINGS: DeliverySettings = {
  timeoutMs: 15_000,
  concurrency: 64,
  retryInitialMs: 1_000,
  retryMaxMs: 10 * 60_000,
  retryForMs: 24 * 3_600_000,
  retentionMs: 7 * 24 * 3_600_000,
};

export interface Destination extends DeliverySettings {
  readonly name: string;
  readonly receiver: Webhook | KafkaTopic;
}

export interface StoredRule extends Omit<EventRule, "kind" | "retentionMs"> {
  /**
   * The controller of gradual releases sends the events for these two triggers. Partitions never
   * see them.
   */
  readonly onPromoted?: boolean | undefined;
  readonly onRolledBack?: boolean | undefined;
}

/** All destinations and rules. The object is immutable: each change makes a copy. */
export interface EventBook {
  readonly destinations: readonly Destination[];
  readonly rules: readonly StoredRule[];
}

export const EVENT_BOOK_FORMAT = {
  empty: { destinations: [], rules: [] } as EventBook,
  bytesMax: 4 * 1024 * 1024,
};

/** Returns a copy of the document with `change` applied to every webhook secret. */
export function changeSecrets(book: EventBook, change: (secret: Secret) => Secret): EventBook {
  const destinations = book.destinations.map((destination): Destination => {
    const { receiver } = destination;
    if (receiver.type !== "webhook") return destination;
    const url = change(receiver.url);
    const headers = receiver.headers.map(([name, value]) => [name, change(value)] as const);
    const secrets = receiver.secrets.map((each) => ({ ...each, text: change(each.text) }));
    return { ...destination, receiver: { ...receiver, url, headers, secrets } };
  });
  return { ...book, destinations };
}

/** @throws ServerError `DESTINATION_NOT_FOUND` */
export function findDestination({ destinations }: EventBook, name: string): Destination {
  const found = destinations.find((each) => each.name === name);
  if (found !== undefined) return found;
  throw new ServerError("DESTINATION_NOT_FOUND", `There is no destination '${name}'`);
}

/** @throws ServerError `EVENT_SETTINGS_FULL` */
export function withDestination(book: EventBook, destination: Destination): EventBook {
  const destinations = replace(book.destinations, destination);
  requireRoom(destinations, DESTINATIONS_MAX, "destinations");
  return { ...book, destinations };
}

/** @throws ServerError `DESTINATION_NOT_FOUND`, `DESTINATION_IN_USE` */
export function withoutDestination(book: EventBook, name: string): EventBook {
  const found = findDestination(book, name);
  const users = book.rules.filter((rule) => rule.destination === name).map((rule) => rule.name);
  if (users.length > 0) {
    const text = `These rules send to '${name}': ${users.join(", ")}. Delete them first`;
    throw new ServerError("DESTINATION_IN_USE", text);
  }
  return { ...book, destinations: book.destinations.filter((each) => each !== found) };
}

/** @throws ServerError `DESTINATION_NOT_FOUND`, `EVENT_SETTINGS_FULL` */
export function withRule(book: EventBook, rule: StoredRule): EventBook {
  findDestination(book, rule.destination);
  const rules = replace(book.rules, rule);
  requireRoom(rules, RULES_MAX, "event rules");
  return { ...book, rules };
}

/** @throws ServerError `EVENT_RULE_NOT_FOUND` */
export function withoutRule(book: EventBook, name: string): EventBook {
  const rules = book.rules.filter((rule) => rule.name !== name);
  if (rules.length < book.rules.length) return { ...book, rules };
  throw new ServerError("EVENT_RULE_NOT_FOUND", `There is no event rule '${name}'`);
}

/**
 * Returns the secrets with a new one in front. All earlier secrets expire by the end of the
 * overlap.
 */
export function rotated(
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
 * Returns the restored document with each webhook's URL, headers and secrets taken from the newest
 * version, because the receivers were not rolled back with the cluster.
 */
export function withNewestWebhooks(restored: Uint8Array, newest: Uint8Array): Uint8Array {
  // Secrets are copied in their stored form, without decryption.
  const decode = decodeJson<EventBook>;
  const [book, { destinations: later }] = [decode(restored), decode(newest)];
  const destinations = book.destinations.map((destination) => {
    const receiver = later.find(({ name }) => name === destination.name)?.receiver;
    const isWebhook = destination.receiver.type === "webhook" && receiver?.type === "webhook";
    return isWebhook ? { ...destination, receiver } : destination;
  });
  return encodeJson({ ...book, destinations });
}

/** Returns the signing secrets that have not expired. */
export function validSecrets({ secrets }: Webhook, nowMs: number): readonly SigningSecret[] {
  return secrets.filter(({ expiresAtMs = Number.POSITIVE_INFINITY }) => expiresAtMs > nowMs);
}

/** Returns the rules in the form that partitions apply. */
export function partitionRulesOf(book: EventBook): readonly EventRule[] {
  return book.rules.map(({ onPromoted, onRolledBack, ...rule }) => {
    const { retentionMs } = findDestination(book, rule.destination);
    return { ...rule, kind: "event", retentionMs };
  });
}

function replace<T extends { readonly name: string }>(items: readonly T[], item: T): readonly T[] {
  const others = items.filter(({ name }) => name !== item.name);
  return [...others, item].sort((left, right) => (left.name < right.name ? -1 : 1));
}

function requireRoom(items: readonly unknown[], max: number, what: string): void {
  if (items.length <= max) return;
  throw new ServerError("EVENT_SETTINGS_FULL", `A cluster can have ${max} ${what}`);
}

/**
 * The catalogue: the expiry queue and the index that a partition keeps for the objects of services
 * that have an expiry or an index.
 */
import type { CallFlow, InvocationId, Retention } from "#core/model/index";
import type { IndexValue } from "#core/model/services/object-settings";

/** The expiry and index settings of one service, as a partition rule. */
export interface ObjectCatalogueRule {
  readonly kind: "objects";
  readonly service: string;
  readonly expiresAfterMs: number | undefined;
  /** The handler that runs before an object expires. */
  readonly handler: string | undefined;
  /**
   * The state fields to index, each as a state key and a path in its value, plus
   * `KEY_ORDER_INDEX_SOURCE`. Empty if the service has no index.
   */
  readonly sources: readonly string[];
  /**
   * True if state that cannot be read gets a distinct index value instead of `null`. See
   * `fieldReader`.
   */
  readonly marksUnreadable?: boolean | undefined;
}

export interface CataloguedField {
  readonly source: string;
  /**
   * Identifies the field's index entries. A field that is removed and added again gets a new
   * number.
   */
  readonly number: number;
  /** Whether all objects have an index entry for this field. */
  readonly isComplete: boolean;
}

/**
 * A scan that indexes existing objects or queues them for expiry, after a service's index or expiry
 * settings have changed.
 */
export interface CatalogueScan {
  /** Distinguishes this scan from earlier scans. */
  readonly number: number;
  /**
   * The scan's cursor: the identity of the last object that it has passed, which may belong to any
   * service.
   */
  readonly after: string | undefined;
  /** Whether the scan also adds the objects to the expiry queue. */
  readonly enqueues: boolean;
}

/**
 * The expiry and index settings that a partition has applied for one service, with the progress of
 * indexing and expiring its objects.
 */
export interface CataloguedService
  extends Pick<ObjectCatalogueRule, "expiresAfterMs" | "handler" | "marksUnreadable"> {
  /**
   * The time at which the service got its expiry. Earlier writes were not tracked, so idle time
   * counts from here.
   */
  readonly sinceMs: number;
  /**
   * A number that tags the stored rows with the indexed values of this service's objects. It is 0
   * if the service has no index.
   */
  readonly epoch: number;
  readonly fields: readonly CataloguedField[];
  readonly pass: CatalogueScan | undefined;
  /** The most recently started expiry handlers. Some may have ended. */
  readonly running: readonly InvocationId[];
}

/** The timestamps that are stored with an object to decide when it expires. */
export interface ObjectExpiryTimes {
  /** The time of the last write, or 0 if no write was tracked. */
  readonly writtenAtMs: number;
  /**
   * The time of the object's entry in the expiry queue. The entry moves when it is due, not on a
   * write.
   */
  readonly queuedAtMs: number;
}

/**
 * An entry of the expiry queue. It is due once the service's `expiresAfterMs` has passed since
 * `timeMs`.
 */
export interface ExpiryQueueEntry {
  readonly timeMs: number;
  readonly instance: string;
}

/** The indexed values of one object, by the numbers of their fields. */
export type IndexedValues = readonly (readonly [field: number, value: IndexValue])[];

export interface IndexEntry {
  readonly field: number;
  readonly value: IndexValue;
  readonly instance: string;
}

export interface CatalogueTables {
  services(): ReadonlyMap<string, CataloguedService>;
  putService(name: string, service: CataloguedService | undefined): void;

  values(epoch: number, instance: string): IndexedValues | undefined;
  /** Declares that an object has no indexed values yet, which saves the store a read. */
  markFresh(epoch: number, instance: string): void;
  putValues(epoch: number, instance: string, values: IndexedValues | undefined): void;
  removeEpoch(epoch: number): void;

  addEntry(entry: IndexEntry): void;
  removeEntry(entry: IndexEntry): void;
  removeField(field: number): void;

  enqueue(service: string, queued: ExpiryQueueEntry): void;
  dequeue(service: string, queued: ExpiryQueueEntry): void;
  removeQueue(service: string): void;
}

/** A step that a leader proposes to maintain the index and the expiry queue of objects. */
export type CatalogueStep =
  /**
   * Applies the services' current expiry and index rules, if the catalogue differs from them, for
   * example after a resize.
   */
  | { readonly kind: "follow-rules" }
  | {
      readonly kind: "pass";
      readonly service: string;
      readonly number: number;
      readonly instances: readonly string[];
      /** The cursor from which the scan continues, or undefined at its end. */
      readonly after: string | undefined;
    }
  | {
      readonly kind: "expire";
      readonly service: string;
      readonly due: readonly DueExpiryEntry[];
      /** The service's expiry handler, if it has one. */
      readonly callee: ExpiryCallee | undefined;
    };

export interface DueExpiryEntry extends ExpiryQueueEntry {
  /**
   * A new id for the call of the expiry handler. Without an id, the object expires without a call.
   */
  readonly callId: InvocationId | undefined;
  /** The flow-control options of the expiry handler's call. */
  readonly flow?: CallFlow | undefined;
}

export interface ExpiryCallee {
  readonly handler: string;
  readonly retention: Retention;
}

/** Returns when an idle object expires, or undefined if its service has no expiry. */
export function expiresAtMs(
  { expiresAfterMs, sinceMs }: CataloguedService,
  times: ObjectExpiryTimes | undefined,
): number | undefined {
  return expiresAfterMs && Math.max(times?.writtenAtMs ?? 0, sinceMs) + expiresAfterMs;
}

/** What a partition keeps of the objects of services that have an expiry or an index. */
import type { CallFlow, InvocationId, Retention } from "#core/model/index";
import type { IndexValue } from "#core/model/object-settings";

/** What a service asks for. */
export interface ObjectRule {
  readonly kind: "objects";
  readonly service: string;
  readonly expiresAfterMs: number | undefined;
  /** Runs before an object expires. */
  readonly handler: string | undefined;
  /** The sources of the fields to index, with `KEY_SOURCE`; empty without an index. */
  readonly sources: readonly string[];
  /** See `fieldReader`. */
  readonly marksUnreadable?: boolean | undefined;
}

export interface CataloguedField {
  readonly source: string;
  /** Names its entries. A field that is removed and added again gets another. */
  readonly number: number;
  /** Whether all objects have an entry. */
  readonly isComplete: boolean;
}

/** The walk over all objects that follows a change of the rule. */
export interface CataloguePass {
  /** Tells it from the walks before. */
  readonly number: number;
  /** The last instance that it has passed, of any service. */
  readonly after: string | undefined;
  /** Whether it also puts the objects into the queue of expiry. */
  readonly enqueues: boolean;
}

/** A rule as the partition follows it. */
export interface CataloguedService
  extends Pick<ObjectRule, "expiresAfterMs" | "handler" | "marksUnreadable"> {
  /** When it got its expiry. Writes before that time were not noted, so idleness begins there. */
  readonly sinceMs: number;
  /** Names the rows with the indexed values of its objects; 0 without an index. */
  readonly epoch: number;
  readonly fields: readonly CataloguedField[];
  readonly pass: CataloguePass | undefined;
  /** The handlers of expiry that were started last. Some may have ended. */
  readonly running: readonly InvocationId[];
}

/** In the row of an object that can expire. */
export interface ObjectTimes {
  /** 0 if no write was noted. */
  readonly writtenAtMs: number;
  /** The time of its entry in the queue. A write does not move the entry; its turn does. */
  readonly queuedAtMs: number;
}

/** An object gets its turn when the service's time has passed since `timeMs`. */
export interface QueuedObject {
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
  /** Declares that an object has no values, which saves the store a read. */
  markFresh(epoch: number, instance: string): void;
  putValues(epoch: number, instance: string, values: IndexedValues | undefined): void;
  removeEpoch(epoch: number): void;

  addEntry(entry: IndexEntry): void;
  removeEntry(entry: IndexEntry): void;
  removeField(field: number): void;

  enqueue(service: string, queued: QueuedObject): void;
  dequeue(service: string, queued: QueuedObject): void;
  removeQueue(service: string): void;
}

/** What a leader has found to do. */
export type TendStep =
  /** The services differ from the rules, as they do after a resize. */
  | { readonly kind: "follow-rules" }
  | {
      readonly kind: "pass";
      readonly service: string;
      readonly number: number;
      readonly instances: readonly string[];
      /** Where the walk continues; undefined at its end. */
      readonly after: string | undefined;
    }
  | {
      readonly kind: "expire";
      readonly service: string;
      readonly due: readonly DueObject[];
      /** Of the service's handler, if it has one. */
      readonly callee: ExpiryCallee | undefined;
    };

export interface DueObject extends QueuedObject {
  /** A fresh id for the call of the handler. Without one, the object goes unasked. */
  readonly callId: InvocationId | undefined;
  /** The limit of that call. */
  readonly flow?: CallFlow | undefined;
}

export interface ExpiryCallee {
  readonly handler: string;
  readonly retention: Retention;
}

/** When an object has been idle for long enough; undefined if its service has no expiry. */
export function expiresAtMs(
  { expiresAfterMs, sinceMs }: CataloguedService,
  times: ObjectTimes | undefined,
): number | undefined {
  return expiresAfterMs && Math.max(times?.writtenAtMs ?? 0, sinceMs) + expiresAfterMs;
}

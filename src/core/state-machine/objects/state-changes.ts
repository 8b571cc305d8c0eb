/** Updates an object's index entries and write time in the same record that changes its state. */
import { indexFieldReader, stateKeyOfIndexField } from "#core/model/services/object-settings";
import { hasWaitsFeature } from "../flow-control/wait-rule.ts";
import type { Turn } from "../turn.ts";
import type { CataloguedService, IndexedValues, ObjectExpiryTimes } from "./catalogue.ts";

/** An object of a service that has an expiry or an index. */
export interface CataloguedObject {
  readonly name: string;
  readonly service: CataloguedService;
  readonly instance: string;
  /**
   * The object's expiry timestamps from before the change of state. The store deletes them together
   * with the object's last state value.
   */
  readonly times: ObjectExpiryTimes | undefined;
  /** The result of `areRowsKnown` before the change of state. */
  readonly wereRowsKnown?: boolean;
}

/**
 * Call this before changing an object's state. If it returns an object, pass that to
 * `afterStateChange`.
 */
export function beforeStateChange(
  turn: Turn,
  name: string,
  instance: string,
): CataloguedObject | undefined {
  const { catalogue, objects } = turn.state;
  const service = catalogue.services().get(name);
  if (service === undefined) return undefined;
  if (service.epoch !== 0 && !objects.hasRows(instance))
    catalogue.markFresh(service.epoch, instance);
  const wereRowsKnown = objects.areRowsKnown(instance);
  return { name, service, instance, times: objects.times(instance), wereRowsKnown };
}

/**
 * Updates the index and the write time after a change of state.
 *
 * @param changed the name whose value was set or cleared; undefined if any may have changed
 */
export function afterStateChange(turn: Turn, object: CataloguedObject, changed?: string): void {
  const { name, service, instance, times } = object;
  const { catalogue, objects } = turn.state;
  const hasState = objects.hasState(instance);
  if (service.epoch !== 0) {
    indexObject(turn, object, { hasState, isStale: (state) => state === (changed ?? state) });
  }
  if (service.expiresAfterMs === undefined) return;
  if (!hasState) {
    if (times !== undefined) catalogue.dequeue(name, { timeMs: times.queuedAtMs, instance });
    objects.setTimes(instance, undefined);
    return;
  }
  // The keys of other objects would take a scan, which a call should not wait for.
  if (object.wereRowsKnown === true && hasWaitsFeature(turn.state)) {
    objects.listStateKeys(instance, true);
  }
  // A leader whose clock is behind must not make the object look older.
  const writtenAtMs = Math.max(turn.nowMs, times?.writtenAtMs ?? 0);
  if (times === undefined) enqueueForExpiry(turn, object, { writtenAtMs, queuedAtMs: writtenAtMs });
  else objects.setTimes(instance, { writtenAtMs, queuedAtMs: times.queuedAtMs });
}

/** Adds an object to the expiry queue. The caller must have removed its previous entry. */
export function enqueueForExpiry(
  turn: Turn,
  { name, instance }: CataloguedObject,
  times: ObjectExpiryTimes,
): void {
  turn.state.objects.setTimes(instance, times);
  turn.state.catalogue.enqueue(name, { timeMs: times.queuedAtMs, instance });
  turn.effects.push({ kind: "objects-due", service: name, timeMs: times.queuedAtMs });
}

interface IndexOptions {
  readonly hasState: boolean;
  /** Returns whether the state value with this name may differ from the indexed value. */
  isStale(name: string): boolean;
}

/**
 * Reads the fields that are stale or new, and updates the index entries of those that have changed.
 */
export function indexObject(
  turn: Turn,
  object: CataloguedObject,
  { hasState, isStale }: IndexOptions,
): void {
  const { catalogue, objects } = turn.state;
  const { service, instance } = object;
  const before = catalogue.values(service.epoch, instance);
  const read = indexFieldReader(
    (name) => objects.stateValue(instance, name),
    service.marksUnreadable === true,
  );
  const after: [number, IndexedValues[number][1]][] = [];
  let hasChanged = false;
  for (const { source, number: field } of service.fields) {
    const old = before?.find(([number]) => number === field)?.[1];
    const name = stateKeyOfIndexField(source);
    const isKnown = old !== undefined && (name === undefined || !isStale(name));
    const value = !hasState ? undefined : isKnown ? old : read(source);
    if (value !== undefined) after.push([field, value]);
    if (value === old) continue;
    hasChanged = true;
    if (old !== undefined) catalogue.removeEntry({ field, value: old, instance });
    if (value !== undefined) catalogue.addEntry({ field, value, instance });
  }
  // Rewrite the row also if the number of values differs: the stored row then has values of fields
  // that are no longer indexed.
  if (hasChanged || after.length !== (before?.length ?? 0)) {
    catalogue.putValues(service.epoch, instance, hasState ? after : undefined);
  }
}

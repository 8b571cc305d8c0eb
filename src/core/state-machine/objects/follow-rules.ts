/**
 * Updates the index and the expiry queue of objects after a change of the rules, and scans the
 * objects that already exist.
 */
import { hasWaitsFeature } from "../flow-control/wait-rule.ts";
import type { PartitionState } from "../partition-state.ts";
import type { Turn } from "../turn.ts";
import type { CataloguedService, CatalogueStep, ObjectCatalogueRule } from "./catalogue.ts";
import { cancelWaitingExpiryCall } from "./expiry.ts";
import { enqueueForExpiry, indexObject } from "./state-changes.ts";

type Followed = Pick<PartitionState, "rules" | "catalogue">;

/**
 * Returns the expiry and index rules that the partition has not applied yet, with an empty rule for
 * each service whose rule was removed.
 */
export function findUnappliedRules(state: Followed): readonly ObjectCatalogueRule[] {
  const services = state.catalogue.services();
  const rules = state.rules().filter((rule) => rule.kind === "objects");
  const named = new Set(rules.map(({ service }) => service));
  const lost = [...services.keys()].filter((service) => !named.has(service)).sort();
  const none = { kind: "objects", expiresAfterMs: undefined, handler: undefined } as const;
  return [
    ...rules.filter((rule) => !follows(services.get(rule.service), rule)),
    ...lost.map((service) => ({ ...none, service, sources: [] })),
  ];
}

function follows(service: CataloguedService | undefined, rule: ObjectCatalogueRule): boolean {
  return (
    service !== undefined &&
    service.expiresAfterMs === rule.expiresAfterMs &&
    service.handler === rule.handler &&
    service.marksUnreadable === rule.marksUnreadable &&
    service.fields.length === rule.sources.length &&
    service.fields.every(({ source }) => rule.sources.includes(source))
  );
}

export function applyObjectRules(turn: Turn): void {
  for (const rule of findUnappliedRules(turn.state)) {
    const before = turn.state.catalogue.services().get(rule.service);
    if (before?.expiresAfterMs !== rule.expiresAfterMs || before?.handler !== rule.handler) {
      for (const id of before?.running ?? []) cancelWaitingExpiryCall(turn, rule.service, id);
    }
    turn.state.catalogue.putService(rule.service, follow(turn, rule));
    turn.effects.push({ kind: "objects-due", service: rule.service, timeMs: 0 });
  }
}

function follow({ state, nowMs }: Turn, rule: ObjectCatalogueRule): CataloguedService | undefined {
  const { catalogue } = state;
  const { service: name, expiresAfterMs, handler, sources, marksUnreadable } = rule;
  const before = catalogue.services().get(name);
  const { fields: oldFields = [], epoch: oldEpoch = 0 } = before ?? {};
  const removed = oldFields.filter(({ source }) => !sources.includes(source));
  for (const { number } of removed) catalogue.removeField(number);
  if (sources.length === 0 && oldEpoch !== 0) catalogue.removeEpoch(oldEpoch);
  const didExpire = before?.expiresAfterMs !== undefined;
  if (expiresAfterMs === undefined && didExpire) catalogue.removeQueue(name);
  if (expiresAfterMs === undefined && sources.length === 0) return undefined;

  const fields = sources.map((source) => {
    const known = oldFields.find((field) => field.source === source);
    if (known === undefined) return { source, number: state.nextSequence(), isComplete: false };
    // If `marksUnreadable` has changed, keep the field's index entries in use, but mark the field
    // incomplete so that a scan indexes it again.
    return marksUnreadable === before?.marksUnreadable ? known : { ...known, isComplete: false };
  });
  const beginsToExpire = expiresAfterMs !== undefined && !didExpire;
  const hasNewFields = fields.some((field) => !oldFields.includes(field));
  // Removing an indexed field also needs a scan, to delete its values from the objects' rows.
  const needsPass = beginsToExpire || hasNewFields || (removed.length > 0 && fields.length > 0);
  const enqueues = beginsToExpire || before?.pass?.enqueues === true;
  return {
    expiresAfterMs,
    handler,
    marksUnreadable,
    sinceMs: didExpire ? before.sinceMs : nowMs,
    epoch: fields.length === 0 ? 0 : oldEpoch || state.nextSequence(),
    fields,
    pass: needsPass ? { number: state.nextSequence(), after: undefined, enqueues } : before?.pass,
    running: before?.running ?? [],
  };
}

/**
 * Indexes one page of a scan of existing objects, and queues them for expiry if needed. Objects
 * that are created or changed during the scan are handled when they are written.
 */
export function applyCatalogueScan(
  turn: Turn,
  step: CatalogueStep & { readonly kind: "pass" },
): void {
  const { catalogue, objects } = turn.state;
  const { service: name, number, instances, after } = step;
  const service = catalogue.services().get(name);
  if (service?.pass?.number !== number) return;
  const enqueues = service.pass.enqueues && service.expiresAfterMs !== undefined;
  const isStale = () => service.marksUnreadable === true;
  for (const instance of instances) {
    objects.release(instance);
    if (!objects.hasState(instance)) continue;
    const object = { name, service, instance, times: objects.times(instance) };
    if (service.epoch !== 0) indexObject(turn, object, { hasState: true, isStale });
    if (!enqueues) continue;
    if (hasWaitsFeature(turn.state)) objects.listStateKeys(instance, false);
    const { writtenAtMs = 0, queuedAtMs } = object.times ?? {};
    if (queuedAtMs !== undefined) catalogue.dequeue(name, { timeMs: queuedAtMs, instance });
    enqueueForExpiry(turn, object, {
      writtenAtMs,
      queuedAtMs: Math.max(writtenAtMs, service.sinceMs),
    });
  }
  if (after !== undefined) {
    catalogue.putService(name, { ...service, pass: { ...service.pass, after } });
    return;
  }
  const fields = service.fields.map((field) => ({ ...field, isComplete: true }));
  catalogue.putService(name, { ...service, fields, pass: undefined });
}

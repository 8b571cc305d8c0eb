/**
 * Finds the changes to handlers' flow-control metadata that affect only new calls, while unfinished
 * calls keep the old values.
 */

import type { StoredHandler, StoredService } from "./schema-document.ts";
import type { SchemaSnapshot } from "./schema-snapshot.ts";
import { flowDeclarationsOf, handlerFlowOf } from "./service-flow.ts";

/** A handler whose flow-control metadata has changed in a way that affects only new calls. */
export interface FlowControlChange {
  readonly service: string;
  readonly handler: string;
  /** The names of the changed metadata, such as `stet.cost`. */
  readonly metadata: readonly string[];
}

/** Compares the handlers that take new calls in two states of the registry. */
export function findFlowControlChanges(
  before: SchemaSnapshot,
  after: SchemaSnapshot,
): readonly FlowControlChange[] {
  return after.latestRevisions().flatMap(({ service }) => {
    const earlier = before.latestRevision(service.name)?.service;
    if (earlier === undefined || earlier === service) return [];
    const handlers = new Map(earlier.handlers.map((handler) => [handler.name, handler]));
    return service.handlers.flatMap((handler) => {
      const old = handlers.get(handler.name);
      const metadata = old ? differences(valuesOf(earlier, old), valuesOf(service, handler)) : [];
      return metadata.length > 0 ? { service: service.name, handler: handler.name, metadata } : [];
    });
  });
}

type Values = ReturnType<typeof valuesOf>;

function valuesOf(service: StoredService, handler: StoredHandler) {
  const { limit, cost = [], priority } = handlerFlowOf(service, handler) ?? {};
  const declarations = flowDeclarationsOf({ ...service, handlers: [handler] });
  // Compare the limit only if `stet.limit` declares it. Otherwise it comes from `stet.concurrency`
  // or `stet.rate`, whose changes also apply to calls accepted earlier.
  const isNamed = declarations.some(({ texts }) => texts.limit !== undefined);
  return {
    named: isNamed ? limit : undefined,
    cost: cost.toSorted(([left], [right]) => left.localeCompare(right)),
    priority,
  };
}

function differences(old: Values, now: Values): readonly string[] {
  const differs = (name: keyof Values) => JSON.stringify(old[name]) !== JSON.stringify(now[name]);
  // Do not report the addition of a constant `stet.limit` (one that reads no field of a call),
  // since it applies to unfinished calls too.
  const isFixed = now.named?.flat().every((part) => typeof part === "string") === true;
  return [
    ...(differs("named") && (old.named !== undefined || !isFixed) ? ["stet.limit"] : []),
    ...(differs("cost") ? ["stet.cost"] : []),
    ...(differs("priority") ? ["stet.priority"] : []),
  ];
}

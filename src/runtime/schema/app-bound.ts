/**
 * The bound that a mount declares for all services of its deployment. It becomes an implied rule,
 * and the limit of each handler that has none. Calls do not store it.
 */
import { nameToLimitComponent, parseConcurrency } from "#core/model/flow/flow-metadata";
import type { InvocationTarget } from "#core/model/index";
import type { ServiceRevision } from "./latest-services.ts";
import type { StoredService } from "./schema-document.ts";
import type { AppBound } from "./types.ts";

export const APP_CONCURRENCY_METADATA = "stet.app-concurrency";

export function appPatternOf(oldestService: string): string {
  return nameToLimitComponent(`app.${oldestService}`);
}

/**
 * Returns the bounds by service. A bound is named after its app's oldest service, so that its queue
 * and an operator's rule outlast a deploy that adds services or has another address.
 *
 * @param revisions has one revision of each service
 */
export function findAppBounds(
  revisions: readonly ServiceRevision[],
): ReadonlyMap<string, AppBound> {
  const declared = revisions.flatMap(({ deployment, service: { name, revision, metadata } }) => {
    const parsed = parseConcurrency(metadata?.[APP_CONCURRENCY_METADATA] ?? "");
    return parsed.ok ? { id: deployment.id, name, revision, concurrency: parsed.value } : [];
  });
  declared.sort(
    (left, right) => right.revision - left.revision || (left.name < right.name ? -1 : 1),
  );
  const bounds = new Map<string, AppBound>();
  for (const services of Map.groupBy(declared, ({ id }) => id).values()) {
    const bound = {
      pattern: appPatternOf(`${services[0]?.name}`),
      concurrency: Math.min(...services.map(({ concurrency }) => concurrency)),
    };
    for (const { name } of services) bounds.set(name, bound);
  }
  return bounds;
}

/**
 * Pages read objects and signal workflows through shared handlers, so those never wait. A
 * workflow's `onFailure` is shared too, but no page waits for it.
 */
export function countsForApp(
  target: Pick<InvocationTarget, "serviceType" | "handlerType">,
  isOnFailure: () => boolean,
) {
  const isShared = target.serviceType !== "service" && target.handlerType === "shared";
  return !isShared || isOnFailure();
}

/** Returns a sentence for each invalid or misplaced `stet.app-concurrency` in a service. */
export function findAppBoundProblems({ name, metadata, handlers }: StoredService): string[] {
  const key = APP_CONCURRENCY_METADATA;
  const misplaced = handlers
    .filter((handler) => handler.metadata?.[key] !== undefined)
    .map((handler) => `${key} of the handler ${name}/${handler.name} belongs on its service`);
  const text = metadata?.[key];
  const parsed = text === undefined ? undefined : parseConcurrency(text);
  if (parsed?.ok !== false) return misplaced;
  return [`${key} of the service ${name} is wrong: ${parsed.problem}`, ...misplaced];
}

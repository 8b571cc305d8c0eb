import type { DeploymentId } from "#core/model/index";
import type { StoredDeployment } from "./schema-document.ts";
import type { SchemaSnapshot } from "./schema-snapshot.ts";
import type { ResolvedDeployment, ResolvedHandler, SchemaView } from "./types.ts";

/**
 * A view of the registry for calls that were accepted before their deployment or handler was
 * removed. Their callers were promised a result, so they still resolve to a deployment that had the
 * handler.
 */
export class AcceptedCallsSchemaView implements SchemaView {
  readonly version: number;
  readonly #present: SchemaSnapshot;
  readonly #all: SchemaSnapshot;
  /** The handlers that `#findOlder` has found, since each search reads all deployments. */
  readonly #older = new Map<string, ResolvedHandler>();

  /** `present` is the current registry. `all` also has the deployments that were removed. */
  constructor(present: SchemaSnapshot, all: SchemaSnapshot) {
    this.version = present.version;
    this.#present = present;
    this.#all = all;
  }

  resolveHandler(service: string, handler: string): ResolvedHandler | undefined {
    return this.#present.resolveHandler(service, handler) ?? this.#findOlder(service, handler);
  }

  /**
   * Finds a handler that the latest revision of its service lacks. Searches the normal deployments
   * first, then those whose gradual release was not promoted, then the removed ones.
   */
  #findOlder(service: string, handler: string): ResolvedHandler | undefined {
    const target = JSON.stringify([service, handler]);
    if (this.#older.has(target)) return this.#older.get(target);
    const { deployments, removed } = this.#present.document;
    // Only the chosen revision is resolved, since there can be thousands.
    const find = ({ id, services }: StoredDeployment) => {
      const found = services.findLast(({ name }) => name === service);
      const hasHandler = found?.handlers.some(({ name }) => name === handler);
      return found && hasHandler ? { id, revision: found.revision } : [];
    };
    const newestOf = (isHeld: true | undefined) =>
      deployments
        .filter((each) => each.isHeld === isHeld)
        .flatMap(find)
        .toSorted((left, right) => right.revision - left.revision)[0];
    const newest = newestOf(undefined) ?? newestOf(true) ?? removed.flatMap(find).at(-1);
    const resolved = newest && this.#all.resolvePinnedHandler(newest.id, service, handler);
    if (resolved !== undefined) this.#older.set(target, resolved);
    return resolved;
  }

  resolvePinnedHandler(
    deploymentId: DeploymentId,
    service: string,
    handler: string,
  ): ResolvedHandler | undefined {
    return this.#all.resolvePinnedHandler(deploymentId, service, handler);
  }

  serviceType(service: string): "service" | "virtual-object" | "workflow" | undefined {
    return this.#all.serviceType(service);
  }

  serviceNames(): readonly string[] {
    return this.#all.serviceNames();
  }

  handlerNames(service: string): readonly string[] {
    return this.#all.handlerNames(service);
  }

  deployment(id: DeploymentId): ResolvedDeployment | undefined {
    return this.#all.deployment(id);
  }
}

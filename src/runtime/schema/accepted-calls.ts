import type { DeploymentId } from "#core/model/index";
import type { StoredDeployment } from "./schema-document.ts";
import type { SchemaSnapshot } from "./schema-snapshot.ts";
import type { ResolvedDeployment, ResolvedHandler, SchemaView } from "./types.ts";

/**
 * The registry as calls see it that were accepted earlier. Their callers were promised a
 * result, so they go on where their handler was, although new calls no longer do.
 */
export class AcceptedCalls implements SchemaView {
  readonly version: number;
  readonly #present: SchemaSnapshot;
  readonly #all: SchemaSnapshot;

  /** @param all the deployments of `present`, and everything that was removed since */
  constructor(present: SchemaSnapshot, all: SchemaSnapshot) {
    this.version = present.version;
    this.#present = present;
    this.#all = all;
  }

  resolveHandler(service: string, handler: string): ResolvedHandler | undefined {
    return this.#present.resolveHandler(service, handler) ?? this.#findOlder(service, handler);
  }

  /**
   * Where a handler is that the latest revision of its service lacks. Deployments that were rolled
   * back come after the others, and removed ones last.
   */
  #findOlder(service: string, handler: string): ResolvedHandler | undefined {
    const { deployments, removed } = this.#present.document;
    const find = ({ id }: StoredDeployment) => this.#all.resolvePinnedHandler(id, service, handler);
    const newestOf = (isHeld: true | undefined) =>
      deployments
        .filter((each) => each.isHeld === isHeld)
        .map(find)
        .filter((found) => found !== undefined)
        .toSorted((left, right) => right.revision - left.revision)[0];
    const newest = newestOf(undefined) ?? newestOf(true);
    return newest ?? removed.map(find).findLast((found) => found !== undefined);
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

import { hash } from "node:crypto";
import type { StoredDeployment, StoredHandler } from "./schema-document.ts";

/**
 * Keeps one object for all handlers with the same contents. Handlers, with their JSON schemas, are
 * most of a deployment, and a new version changes few of them, so old versions take little memory.
 * `RegistryDocumentFormat` passes every deployment that it reads or writes through it.
 */
export class SharedHandlers {
  readonly #byDigest = new Map<string, StoredHandler>();
  /** The size of each shared handler's JSON. */
  readonly #bytes = new WeakMap<StoredHandler, number>();

  /**
   * Replaces each handler of the deployment with an equal one that is already known. It does so in
   * place, since callers recognize deployments and services by their identity.
   */
  share(deployment: StoredDeployment): void {
    for (const { handlers } of deployment.services) {
      for (const [index, handler] of handlers.entries()) {
        const shared = this.#find(handler);
        if (shared !== handler) (handlers as StoredHandler[])[index] = shared;
      }
    }
  }

  #find(handler: StoredHandler): StoredHandler {
    if (this.#bytes.has(handler)) return handler;
    const json = JSON.stringify(handler);
    const digest = hash("sha256", json, "base64");
    const known = this.#byDigest.get(digest);
    if (known !== undefined) return known;
    this.#byDigest.set(digest, handler);
    this.#bytes.set(handler, Buffer.byteLength(json));
    return handler;
  }

  /** Forgets the handlers that none of these deployments has. */
  keepOnly(deployments: Iterable<StoredDeployment>): void {
    const used = new Set<StoredHandler>();
    visitHandlers(deployments, (handler) => used.add(handler));
    for (const [digest, handler] of this.#byDigest) {
      if (used.has(handler)) continue;
      this.#byDigest.delete(digest);
      this.#bytes.delete(handler);
    }
  }

  /** Returns the size of the handlers' JSON, leaving out the first use of each handler. */
  repeatedBytes(deployments: Iterable<StoredDeployment>): number {
    const seen = new Set<StoredHandler>();
    let bytes = 0;
    visitHandlers(deployments, (handler) => {
      if (seen.has(handler)) bytes += this.#bytes.get(handler) ?? 0;
      else seen.add(handler);
    });
    return bytes;
  }
}

function visitHandlers(
  deployments: Iterable<StoredDeployment>,
  visit: (handler: StoredHandler) => void,
): void {
  for (const { services } of deployments) {
    for (const { handlers } of services) for (const handler of handlers) visit(handler);
  }
}

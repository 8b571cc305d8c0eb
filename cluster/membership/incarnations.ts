import { ClusterError } from "#base/cluster-error";
import type { NodeIdentity } from "#transport";

/** The identity that a node sends when it connects. */
type Greeting = Pick<NodeIdentity, "nodeId" | "generation" | "advertisedAddress">;

/**
 * Detects a second process that runs with a copy of a node's data directory.
 *
 * Each start increments the node's generation, and a process has one address. So two addresses with
 * the same generation mean two processes. Both would vote as the same node, so the second is
 * refused.
 */
export class DuplicateNodeDetector {
  readonly #known = new Map<number, Greeting>();

  /** Returns the error with which to refuse a node, or `undefined` if it may take part. */
  refusalOf(greeting: Greeting): ClusterError | undefined {
    const { nodeId, generation, advertisedAddress } = greeting;
    const known = this.#known.get(nodeId);
    if (known === undefined || known.generation < generation) {
      this.#known.set(nodeId, { nodeId, generation, advertisedAddress });
      return undefined;
    }
    // An older generation (an earlier run of the node) needs no check here, since the transport
    // refuses it.
    if (known.generation > generation) return undefined;
    if (known.advertisedAddress === advertisedAddress) return undefined;
    return new ClusterError(
      "STALE_GENERATION",
      `Node ${nodeId} runs at ${known.advertisedAddress} already: the process at ` +
        `${advertisedAddress} has a copy of its data directory. Delete the copy; a new node ` +
        "starts with an empty directory",
      { details: { nodeId, generation } },
    );
  }
}

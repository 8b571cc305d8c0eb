import type { Clock } from "#base/clock";
import type { ClusterConditionCode } from "#base/condition-table";
import type { Conditions } from "#base/conditions";
import type { NodeIdentity } from "#transport";

/**
 * Time for which evidence of an existing cluster stays valid. That cluster's members redial a
 * missing node every second.
 */
const VALID_MS = 5_000;

/**
 * Collects evidence that a node without data already belongs to a cluster, although it cannot join.
 * Such a node has lost its disk, and with it its certificate or its peers' addresses. It must not
 * create a second cluster.
 */
export class ExistingClusterDetector {
  readonly #clock: Clock;
  readonly #conditions: Conditions;
  #last: { readonly text: string; readonly atMs: number } | undefined;

  constructor(clock: Clock, conditions: Conditions) {
    this.#clock = clock;
    this.#conditions = conditions;
  }

  /** Records that a cluster member has connected and expects this node to be a member too. */
  noteCaller({ advertisedAddress }: NodeIdentity): void {
    this.#note(
      `The node at ${advertisedAddress} expects this one in its cluster. To join, add that ` +
        'address to metadata-client.addresses; else use "stet nodes remove" there first',
    );
  }

  /** Records that a seed node has refused a connection without TLS. */
  noteTlsOnly(address: string): void {
    this.#note(
      `The node at ${address} seems to take TLS only. To join a protected cluster, start this ` +
        'node with --join-token and what "stet access invite" prints there; else correct ' +
        "metadata-client.addresses",
    );
  }

  /**
   * Returns a message for operators with the current evidence that this node already belongs to a
   * cluster, and what to do. Returns undefined if there is no such evidence.
   */
  find(): string | undefined {
    const missing: ClusterConditionCode = "CERTIFICATE_MISSING";
    const lack = this.#conditions.list().find(({ code }) => code === missing);
    if (lack !== undefined) return `${lack.message}. ${lack.action}`;
    const { text, atMs = 0 } = this.#last ?? {};
    return this.#clock.monotonicMs() - atMs < VALID_MS ? text : undefined;
  }

  #note(text: string): void {
    this.#last = { text, atMs: this.#clock.monotonicMs() };
  }
}

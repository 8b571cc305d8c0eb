import type { Clock } from "#base/clock";
import type { ClusterConditionCode } from "#base/condition-table";
import type { Conditions } from "#base/conditions";
import type { NodeIdentity } from "#transport";

/** Members dial a node that they miss every second. */
const VALID_MS = 5_000;

/**
 * Signs that a node without data has a cluster already, although it cannot join: it has lost its
 * disk, and with it its certificate or the addresses of the others. It must not create another one.
 */
export class ClusterSigns {
  readonly #clock: Clock;
  readonly #conditions: Conditions;
  #last: { readonly text: string; readonly atMs: number } | undefined;

  constructor(clock: Clock, conditions: Conditions) {
    this.#clock = clock;
    this.#conditions = conditions;
  }

  /** A member of a cluster expects another member at the address of this node. */
  noteCaller({ advertisedAddress }: NodeIdentity): void {
    this.#note(
      `The node at ${advertisedAddress} expects this one in its cluster. To join, add that ` +
        'address to metadata-client.addresses; else use "stet nodes remove" there first',
    );
  }

  /** A seed has refused plain text. */
  noteTlsOnly(address: string): void {
    this.#note(
      `The node at ${address} seems to take TLS only. To join a protected cluster, start this ` +
        'node with --join-token and what "stet access invite" prints there; else correct ' +
        "metadata-client.addresses",
    );
  }

  /** The present sign and what to do, for people; undefined without one. */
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

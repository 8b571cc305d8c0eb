import type { Clock } from "#base/clock";
import { type InvocationId, invocationIdToBytes } from "#core/model/index";
import type { Inspector, InspectorClient } from "../inspection/inspectors.ts";
import { findLostWaits } from "./find-lost-waits.ts";
import { WAIT_INSPECTORS } from "./inspectors.ts";

/** Invocations that wait for a result that will never arrive. */
export interface CallersWithLostWaits {
  readonly ids: ReadonlySet<InvocationId>;
  /** Fraction of the search that is done. Below 1, `ids` may be incomplete. */
  readonly part: number;
}

export interface LostWaitsCacheOptions {
  readonly inspection: InspectorClient;
  readonly clock: Pick<Clock, "monotonicMs">;
}

/** A search ends once it has found this many ids. */
const CALLERS_MAX = 1_000_000;
/** Fraction of the time that may be spent searching. */
const SEARCH_SHARE = 0.05;
const SEARCH_PAUSE_MS = 500;
const NO_CALLERS: CallersWithLostWaits = { ids: new Set(), part: 0 };

/**
 * Caches which invocations wait for a lost result; see `findLostWaits`. It searches on demand,
 * concurrent requests share one search, and later requests refresh the result. Caching is safe
 * because a wait stays lost until its invocation ends.
 */
export class LostWaitsCache {
  readonly #options: LostWaitsCacheOptions;
  /** Result of the last complete search. */
  #known: CallersWithLostWaits | undefined;
  #growing = NO_CALLERS;
  #searching: Promise<void> | undefined;
  #failure: unknown;
  #freshUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: LostWaitsCacheOptions) {
    this.#options = options;
  }

  /**
   * Resolves with the result of the search. If the timeout promise resolves first, returns what is
   * known by then.
   *
   * @throws ServerError if a partition does not respond
   */
  async find(timeout: Promise<unknown>): Promise<CallersWithLostWaits> {
    if (this.#options.clock.monotonicMs() >= this.#freshUntilMs) this.#searching ??= this.#search();
    await Promise.race([this.#searching, timeout]);
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
    return this.#known ?? this.#growing;
  }

  async #search(): Promise<void> {
    const { inspection, clock } = this.#options;
    const startMs = clock.monotonicMs();
    const ids = new Set<InvocationId>();
    const onProgress = (part: number) => {
      this.#growing = { ids, part: Math.min(part, 0.99) };
    };
    try {
      for await (const id of findLostWaits(inspection, onProgress)) {
        ids.add(id);
        if (ids.size >= CALLERS_MAX) break;
      }
      this.#known = { ids, part: 1 };
    } catch (error) {
      this.#failure = error;
    }
    const endMs = clock.monotonicMs();
    this.#freshUntilMs = endMs + Math.max(SEARCH_PAUSE_MS, (endMs - startMs) / SEARCH_SHARE);
    if (this.#failure !== undefined) this.#freshUntilMs = endMs;
    this.#growing = NO_CALLERS;
    this.#searching = undefined;
  }
}

/**
 * Registers the search's inspectors on this node, and returns a `LostWaitsCache` that queries the
 * whole cluster.
 */
export function openLostWaitsCache(
  host: InspectorClient & { addInspector(name: string, inspector: Inspector): void },
  clock: LostWaitsCacheOptions["clock"],
): LostWaitsCache {
  for (const [name, inspector] of WAIT_INSPECTORS) host.addInspector(name, inspector);
  return new LostWaitsCache({ inspection: host, clock });
}

/** Concatenates ids, 24 bytes each, for transfer to another thread. */
export function encodeInvocationIds(ids: ReadonlySet<InvocationId>): Uint8Array {
  return Buffer.concat(Array.from(ids, invocationIdToBytes));
}

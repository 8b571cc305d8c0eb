import type { Clock } from "#base/clock";
import { type InvocationId, invocationIdToBytes } from "#core/model/index";
import type { Inspector, PartitionInspection } from "../inspection/inspectors.ts";
import { findLostWaits } from "./find-lost-waits.ts";
import { WAIT_INSPECTORS } from "./inspectors.ts";

/** Invocations that wait for a result which will never come. */
export interface LostCallers {
  readonly ids: ReadonlySet<InvocationId>;
  /** Share of the search that is done: below 1 there may be more. */
  readonly part: number;
}

/** What searching takes. */
export interface LostWaitsOptions {
  readonly inspection: PartitionInspection;
  readonly clock: Pick<Clock, "monotonicMs">;
}

/** Ids that are remembered; a search that finds so many ends. */
const CALLERS_MAX = 1_000_000;
/** A search may take this part of the time. */
const SEARCH_SHARE = 0.05;
const SEARCH_PAUSE_MS = 500;
const NO_CALLERS: LostCallers = { ids: new Set(), part: 0 };

/**
 * Knows which invocations wait in vain; see `findLostWaits`. It searches when it is asked, one
 * search for all who ask, and again later: what was found stays true until the caller has ended.
 */
export class LostWaits {
  readonly #options: LostWaitsOptions;
  /** What the last whole search has found. */
  #known: LostCallers | undefined;
  #growing = NO_CALLERS;
  #searching: Promise<void> | undefined;
  #failure: unknown;
  #freshUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: LostWaitsOptions) {
    this.#options = options;
  }

  /**
   * Resolves with all of them, or after some time with what is known by then.
   *
   * @throws ServerError when a partition does not answer
   */
  async find(patience: Promise<unknown>): Promise<LostCallers> {
    if (this.#options.clock.monotonicMs() >= this.#freshUntilMs) this.#searching ??= this.#search();
    await Promise.race([this.#searching, patience]);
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

/** Lets the partitions of a node answer searches, and makes one that asks all of the cluster. */
export function openLostWaits(
  host: PartitionInspection & { addInspector(name: string, inspector: Inspector): void },
  clock: LostWaitsOptions["clock"],
): LostWaits {
  for (const [name, inspector] of WAIT_INSPECTORS) host.addInspector(name, inspector);
  return new LostWaits({ inspection: host, clock });
}

/** Their ids one after the other, 24 bytes each, as another thread takes them. */
export function bytesOf(ids: ReadonlySet<InvocationId>): Uint8Array {
  return Buffer.concat(Array.from(ids, invocationIdToBytes));
}

import { decodeJson } from "#base/json-bytes";
import type {
  IdPage,
  Indexing,
  InvocationGroup,
  InvocationGroups,
  InvocationList,
} from "#core/api-types/lists";
import type { Term } from "#core/filter-words/index";
import { formatTime, type InvocationId } from "#core/model/index";
import { AdminError } from "../admin-error.ts";
import type { QueryRunner } from "../admin-services.ts";

/** Some invocations, the oldest first. */
export interface Page {
  readonly ids: readonly InvocationId[];
  /** Where the next page begins; undefined after the last one. */
  readonly next: string | undefined;
}

const PERCENT = 100;

/** Asks the index of invocations which ones match; lists ask the same. */
export class InvocationFinder {
  readonly #index: QueryRunner;
  readonly #client: AbortSignal | undefined;
  readonly #onlyRuns: boolean;

  /**
   * @param client ends a count when it has left; an operation that has begun goes on without it
   * @throws AdminError on nodes without an index
   */
  constructor(index: QueryRunner | undefined, client?: AbortSignal, { onlyRuns = false } = {}) {
    this.#onlyRuns = onlyRuns;
    this.#client = client;
    if (index === undefined) {
      throw new AdminError("QUERY_UNAVAILABLE", "This node keeps no index of invocations");
    }
    this.#index = index;
  }

  /** Counts them by what an operation depends on. */
  async groups(terms: readonly Term[]): Promise<readonly InvocationGroup[]> {
    const question = { kind: "groups", terms, onlyRuns: this.#onlyRuns } as const;
    const answer = await this.#index.ask(question, { signal: this.#client });
    const { indexing, groups } = decodeJson<InvocationGroups>(answer);
    requireWhole(indexing);
    return groups;
  }

  /** Those that match and were accepted before a moment. */
  async page(terms: readonly Term[], { beforeMs, after, limit }: PageRequest): Promise<Page> {
    const moment = { time: formatTime(beforeMs) };
    const old: Term = { field: "until", moment, isNot: false };
    const question = { kind: "ids", terms: [...terms, old], after, limit } as const;
    const answer = await this.#index.ask({ ...question, onlyRuns: this.#onlyRuns });
    const { indexing, behind_since, ids, next_page } = decodeJson<
      IdPage & Pick<InvocationList, "indexing" | "behind_since">
    >(answer);
    requireWhole(indexing);
    if (behind_since !== undefined && behind_since < moment.time) {
      throw unavailable(`has no changes since ${behind_since}`);
    }
    return { ids: ids as readonly InvocationId[], next: next_page ?? undefined };
  }
}

export interface PageRequest {
  readonly beforeMs: number;
  /** `next` of the page before. */
  readonly after: string | undefined;
  readonly limit: number;
}

/** A part must not be taken for all. */
function requireWhole(indexing: Indexing | null): void {
  if (indexing === null) return;
  throw unavailable(`is being built, ${Math.floor(indexing.part * PERCENT)} % so far`);
}

function unavailable(why: string): AdminError {
  const message = `The index of invocations ${why}; try again soon`;
  return new AdminError("QUERY_UNAVAILABLE", message, { headers: { "retry-after": "1" } });
}

import { decodeJson } from "#base/json-bytes";
import type {
  IndexProgress,
  InvocationCountsByStatus,
  InvocationList,
  InvocationStatusCount,
  SelectedInvocationIdPage,
} from "#core/api-types/lists";
import type { FilterTerm } from "#core/filter-words/index";
import { formatRfc3339, type InvocationId } from "#core/model/index";
import { AdminError } from "../admin-error.ts";
import type { QueryRunner } from "../admin-services.ts";

/** A page of invocation ids, oldest first. */
export interface InvocationIdPage {
  readonly ids: readonly InvocationId[];
  /** The cursor of the next page, or `undefined` on the last page. */
  readonly next: string | undefined;
}

const PERCENT = 100;

/** Finds the invocations that match a filter, through the same index that lists use. */
export class InvocationFinder {
  readonly #index: QueryRunner;
  readonly #client: AbortSignal | undefined;
  readonly #onlyRuns: boolean;

  /**
   * @param client aborts when the client disconnects, which cancels a count of matching invocations
   *   but not a bulk operation that has begun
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

  /**
   * Counts the matching invocations, grouped by the properties that determine an operation's
   * outcome.
   */
  async groups(terms: readonly FilterTerm[]): Promise<readonly InvocationStatusCount[]> {
    const query = { kind: "groups", terms, onlyRuns: this.#onlyRuns } as const;
    const answer = await this.#index.ask(query, { signal: this.#client });
    const { indexing, groups } = decodeJson<InvocationCountsByStatus>(answer);
    requireWhole(indexing);
    return groups;
  }

  /** Returns a page of the matching invocations that were accepted before `beforeMs`. */
  async page(
    terms: readonly FilterTerm[],
    { beforeMs, after, limit }: InvocationIdPageRequest,
  ): Promise<InvocationIdPage> {
    const moment = { time: formatRfc3339(beforeMs) };
    const old: FilterTerm = { field: "until", moment, isNot: false };
    const query = { kind: "ids", terms: [...terms, old], after, limit } as const;
    const answer = await this.#index.ask({ ...query, onlyRuns: this.#onlyRuns });
    const { indexing, behind_since, ids, next_page } = decodeJson<
      SelectedInvocationIdPage & Pick<InvocationList, "indexing" | "behind_since">
    >(answer);
    requireWhole(indexing);
    if (behind_since !== undefined && behind_since < moment.time) {
      throw unavailable(`has no changes since ${behind_since}`);
    }
    return { ids: ids as readonly InvocationId[], next: next_page ?? undefined };
  }
}

export interface InvocationIdPageRequest {
  readonly beforeMs: number;
  /** The `next` cursor of the previous page. */
  readonly after: string | undefined;
  readonly limit: number;
}

/**
 * Throws while the SQL index is being built, because a partial result would be mistaken for all
 * matches.
 */
function requireWhole(indexing: IndexProgress | null): void {
  if (indexing === null) return;
  throw unavailable(`is being built, ${Math.floor(indexing.part * PERCENT)} % so far`);
}

function unavailable(why: string): AdminError {
  const message = `The index of invocations ${why}; try again soon`;
  return new AdminError("QUERY_UNAVAILABLE", message, { headers: { "retry-after": "1" } });
}

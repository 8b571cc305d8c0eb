import type { ListedObject, ObjectList } from "#core/api-types/object-lists";
import { ServerError } from "#core/errors/index";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import { scopePartitionKey, splitServiceInstanceKey } from "#core/model/index";
import type { IndexField } from "#core/model/services/object-settings";
import type { InspectorClient } from "#runtime/partition/index";
import { queryInspector } from "#runtime/partition/inspection/inspectors";
import { ALL_SCOPES, NO_SCOPE } from "#runtime/partition-store/rows/index-keys";
import { ENCRYPTED_SCAN_BOUNDS, OBJECT_LIST_INSPECTOR_NAME } from "./list-inspector.ts";
import {
  boundsAfterPosition,
  compareIndexPositions,
  countFittingInPage,
  matchesKeys,
  type PartitionListQuery,
  type PartitionListResponse,
} from "./list-query.ts";
import { encodeListCursor, validateListQuery } from "./read-query.ts";

/** The scopes whose objects are listed. `scope: undefined` selects objects without a scope. */
export type ListedScopes =
  ({ readonly scope: string | undefined } & Pick<PartitionListQuery, "keys">) | "all-scopes";

type ListQuery = Omit<PartitionListQuery, "space">;

export interface ObjectListerOptions {
  readonly partitions: InspectorClient;
  /**
   * Returns the indexed fields that a service has declared.
   * @throws ServerError `SERVICE_NOT_FOUND`, `INDEX_MISSING`, `UPGRADE_UNFINISHED`
   */
  fieldsOf(service: string): readonly IndexField[];
  /**
   * Checks that a scope's encryption key has not been destroyed.
   * @throws ServerError `KEY_DESTROYED`
   */
  requireKey(scope: string): void;
}

/** Maximum of queries to partitions that one node has in flight. */
const IN_FLIGHT_MAX = 2_000;
/** Each round passes some 10,000 objects of a partition. */
const OWN_PAGE_ROUNDS_MAX = 50;

/**
 * Lists objects by the fields that their service has declared. It runs on any node: it queries the
 * leaders of the partitions, and merges their pages.
 */
export class ObjectLister {
  readonly #options: ObjectListerOptions;
  #inFlightCount = 0;

  constructor(options: ObjectListerOptions) {
    this.#options = options;
  }

  /**
   * Returns one page of a service's objects that match a query.
   * @param rawQuery an `ObjectListQuery` that has not been validated yet
   * @throws ServerError `INVALID_ARGUMENT`, `LIST_TOO_LARGE`, `TOO_MANY_REQUESTS`, and the errors
   *   of `fieldsOf` and `requireKey`
   */
  async list(service: string, range: ListedScopes, rawQuery: unknown): Promise<ObjectList> {
    const fields = this.#options.fieldsOf(service);
    const keys = range === "all-scopes" ? undefined : range.keys;
    const query = { ...validateListQuery(rawQuery, fields), service, keys };
    const { page, last, answers } = await (keys
      ? this.#readOwnPage(range, query)
      : this.#readPage(range, query));
    const objects = page.map(({ instance, values }): ListedObject => {
      const { scope = null, key } = splitServiceInstanceKey(instance);
      const named = fields.map(({ name, source }) => [name, values[query.sources.indexOf(source)]]);
      return { scope, key, values: Object.fromEntries(named) };
    });
    const unreadable = findUnreadable(answers, fields, query);
    return {
      objects,
      cursor: last === undefined ? null : encodeListCursor(last, query),
      building: answers.some(({ state }) => state !== "complete"),
      complete: answers.every((each) => each.state !== "incomplete" && !each.unreadable),
      ...(unreadable && { unreadable }),
    };
  }

  /** Returns the objects of a page, and the position after which the next page begins. */
  async #readPage(range: ListedScopes, query: ListQuery) {
    // Request one extra object, to find out whether there is another page.
    const answers = await this.#queryPartitions(range, { ...query, limit: query.limit + 1 });
    if (answers.some(({ state }) => state === "too-large")) throw tooLarge();
    const compare = (left: string, right: string) =>
      compareIndexPositions(left, right, query.isDescending);
    // Return only objects up to the earliest position at which a partition stopped scanning. Beyond
    // it, that partition may have more objects.
    const [frontier] = answers.flatMap((each) => each.frontier ?? []).sort(compare);
    const certain = answers
      .flatMap(({ found }) => found)
      .filter(({ position }) => frontier === undefined || compare(position, frontier) <= 0)
      .sort((left, right) => compare(left.position, right.position));
    const page = certain.slice(0, Math.min(query.limit, countFittingInPage(certain)));
    const last = certain.length > page.length ? page.at(-1)?.position : frontier;
    return { page, last, answers };
  }

  /**
   * Reads a page for a client that may see only some keys. A cursor contains an object's key and
   * value, so this page ends at one of the client's own objects, and reads on until it has one.
   */
  async #readOwnPage(range: ListedScopes, query: ListQuery) {
    let { order } = query;
    for (let round = 0; round < OWN_PAGE_ROUNDS_MAX; round++) {
      const read = await this.#readPage(range, { ...query, order });
      // A leader of an earlier version ignores `keys`.
      const page = read.page.filter(({ instance }) => matchesKeys(query, instance));
      if (read.last === undefined) return { ...read, page };
      if (page.length > 0) return { ...read, page, last: page.at(-1)?.position };
      order = { ...order, ...boundsAfterPosition(read.last, order, query.isDescending) };
    }
    const text = "The list has passed too many objects of other users. Filter by an index of users";
    throw new ServerError("LIST_TOO_LARGE", text);
  }

  async #queryPartitions(
    range: ListedScopes,
    query: ListQuery,
  ): Promise<readonly PartitionListResponse[]> {
    const targets = this.#targetsOf(range);
    if (this.#inFlightCount >= IN_FLIGHT_MAX) {
      throw new ServerError(
        "TOO_MANY_REQUESTS",
        "This node is working on too many lists of objects",
      );
    }
    const ask = async ({ partitionId, space }: (typeof targets)[number]) => {
      this.#inFlightCount++;
      try {
        const inspection = {
          partitionId,
          name: OBJECT_LIST_INSPECTOR_NAME,
          request: { ...query, space },
        };
        return await queryInspector(this.#options.partitions, inspection);
      } finally {
        this.#inFlightCount--;
      }
    };
    return (await Promise.all(targets.map(ask))) as PartitionListResponse[];
  }

  #targetsOf(
    range: ListedScopes,
  ): readonly { readonly partitionId: number; readonly space: string }[] {
    const { partitions } = this.#options;
    if (range === "all-scopes" || range.scope === undefined) {
      const spaces = range === "all-scopes" ? [NO_SCOPE, ALL_SCOPES] : [NO_SCOPE];
      return partitions.allPartitionIds.flatMap((partitionId) =>
        spaces.map((space) => ({ partitionId, space })),
      );
    }
    const problem = findScopeNameProblem(range.scope);
    if (problem !== undefined)
      throw new ServerError("INVALID_ARGUMENT", `The scope is wrong: ${problem}`);
    this.#options.requireKey(range.scope);
    const partitionId = partitions.partitionOfKey(scopePartitionKey(range.scope));
    return [{ partitionId, space: range.scope }];
  }
}

function findUnreadable(
  answers: readonly PartitionListResponse[],
  fields: readonly IndexField[],
  query: ListQuery,
): ObjectList["unreadable"] {
  const examples = answers.flatMap(({ unreadable }) => unreadable ?? []);
  const first = examples.find(({ instance }) => matchesKeys(query, instance));
  const field = fields.find(({ source }) => source === first?.source);
  if (first === undefined || field === undefined) return undefined;
  const { scope = null, key } = splitServiceInstanceKey(first.instance);
  return { scope, key, field: field.name };
}

function tooLarge(): ServerError {
  const { rowsMax, bytesMax } = ENCRYPTED_SCAN_BOUNDS;
  return new ServerError(
    "LIST_TOO_LARGE",
    "A cluster that encrypts stores no index, so a list reads the state itself: at most " +
      `${rowsMax} values and ${bytesMax} bytes of a scope, or of a partition for a list ` +
      "without one",
  );
}

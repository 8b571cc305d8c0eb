/**
 * Requests and responses for listing objects, shared by handlers, clients, the CLI and the console.
 */
import type { IndexValue } from "#core/model/services/object-settings";

/** A condition on one field. A range matches only values of the same type as its bounds. */
export interface ObjectFilter {
  readonly eq?: IndexValue;
  readonly gt?: string | number;
  readonly gte?: string | number;
  readonly lt?: string | number;
  readonly lte?: string | number;
  readonly prefix?: string;
}

export interface ObjectListQuery {
  /** The conditions, by field name. A plain value is short for `eq`. */
  readonly where?: Readonly<Record<string, IndexValue | ObjectFilter>>;
  /** A field or `key`, with `-` before it for a descending order. */
  readonly sort?: string;
  readonly limit?: number;
  /** The `cursor` of the previous page. */
  readonly cursor?: string;
}

export interface ListedObject {
  readonly scope: string | null;
  readonly key: string;
  readonly values: Readonly<Record<string, IndexValue>>;
}

export interface ObjectList {
  readonly objects: readonly ListedObject[];
  /** Null on the last page. A page before the last may be short, or even empty. */
  readonly cursor: string | null;
  /** The index is still being built. */
  readonly building: boolean;
  /**
   * False if objects may be missing, because the index is still being built or their state is not
   * JSON.
   */
  readonly complete: boolean;
  /**
   * An example of why the list is incomplete: an object whose state is not JSON, and the field that
   * Stet could therefore not filter on.
   */
  readonly unreadable?: Pick<ListedObject, "scope" | "key"> & { readonly field: string };
}

/** Says why a list may lack objects; undefined if it is complete. */
export function explainIncompleteList({ complete, unreadable }: ObjectList): string | undefined {
  if (complete) return undefined;
  if (unreadable === undefined) return "The index is still being built. Objects may be missing";
  const { scope, key, field } = unreadable;
  const object = `${JSON.stringify(key)}${scope === null ? "" : ` in the scope ${scope}`}`;
  return `Objects may be missing, since the state for ${field} of ${object} is not JSON`;
}

/** The object list as the admin API returns it, with the names of the indexed fields. */
export interface ObjectListWithFields extends ObjectList {
  readonly fields: readonly string[];
}

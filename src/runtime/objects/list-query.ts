/** What one partition is asked for a list of objects, and what it answers. Both travel as JSON. */
import type { IndexValue } from "#core/model/object-settings";
import { encodeValue } from "#runtime/partition-store/index-keys";

/** A page ends with the object whose key and values pass this, so that it fits into a journal. */
const PAGE_CHARACTERS_MAX = 1_000_000;

/** Encoded values or positions, from `from` to before `to`. */
export interface Bounds {
  readonly from: string;
  readonly to: string;
}

export interface FieldFilter extends Bounds {
  readonly source: string;
}

export interface SpaceQuery {
  readonly service: string;
  /** A scope, `NO_SCOPE` or `ALL_SCOPES`. */
  readonly space: string;
  /** The sources of the values that each object comes with. They include all that follow. */
  readonly sources: readonly string[];
  /** At most one for each source. */
  readonly filters: readonly FieldFilter[];
  /** The field that gives the order, and the positions in it that the page may have. */
  readonly order: FieldFilter;
  readonly isDescending: boolean;
  readonly limit: number;
}

export interface FoundObject {
  readonly position: string;
  readonly instance: string;
  /** In the order of the sources. */
  readonly values: readonly IndexValue[];
}

export interface SpaceAnswer {
  /** In their order. */
  readonly found: readonly FoundObject[];
  /** The last position that was looked at; missing if there is nothing behind it. */
  readonly frontier?: string | undefined;
  /** `building`: the index lacks a field, and the answer is right nevertheless. */
  readonly state: "complete" | "building" | "incomplete" | "too-large";
  /** One object that may match, since the state that a filter asks about is not JSON. */
  readonly unreadable?: { readonly instance: string; readonly source: string } | undefined;
}

export function matches(query: SpaceQuery, values: readonly IndexValue[]): boolean {
  return query.filters.every((filter) =>
    isWithin(encodeValue(values[query.sources.indexOf(filter.source)] ?? null), filter),
  );
}

export function isWithin(text: string, { from, to }: Bounds): boolean {
  return text >= from && text < to;
}

/** What is left of the bounds once a walk has passed a position. */
export function boundsAfter(last: string, { from, to }: Bounds, isDescending: boolean): Bounds {
  return isDescending ? { from, to: last } : { from: `${last}\0`, to };
}

export function comparePositions(left: string, right: string, isDescending: boolean): number {
  if (left === right) return 0;
  return left < right === isDescending ? 1 : -1;
}

/** The first objects of all that match, which come in any order. */
export function firstOf(all: FoundObject[], { isDescending, limit }: SpaceQuery) {
  all.sort((left, right) => comparePositions(left.position, right.position, isDescending));
  const found = all.slice(0, limit);
  return { found, frontier: all.length > limit ? found.at(-1)?.position : undefined };
}

/** How many of these objects a page has room for. */
export function countFitting(found: readonly FoundObject[]): number {
  let left = PAGE_CHARACTERS_MAX;
  const last = found.findIndex(({ instance, values }) => {
    left -= instance.length + values.join().length;
    return left < 0;
  });
  return last < 0 ? found.length : last + 1;
}

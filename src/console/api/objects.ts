/** Objects and workflows: state, lock, promises. */
import type { ListedObject, ObjectList, ObjectView, WriteStateReply } from "#core/api-types/views";
import { longPollJson, request } from "./client.ts";

const PREVIEW_BYTES = 4_000;
/**
 * Bytes to fetch of each state value when the values are needed in full, to write them back
 * unchanged.
 */
const WHOLE_BYTES = 1_000_000;

/** The object keys of a service that have been loaded so far. */
export interface ObjectKeyList {
  readonly objects: readonly ListedObject[];
  /** The cursor for the next keys, or null if there are none. */
  readonly next: string | null;
  /** True if the search has not finished. The keys found so far can already be shown. */
  readonly isPartial: boolean;
  readonly first: ObjectList;
  readonly pageCount: number;
}

interface KeySearch {
  readonly prefix: string;
  readonly wanted: number;
  /** The previous result, to continue it or to wait for a change. */
  readonly known: ObjectKeyList | undefined;
  /**
   * If true, the search may return the keys found so far before it has finished. The caller sets
   * this while it has nothing to show.
   */
  readonly takesParts: boolean;
}

/**
 * Lists the keys of a service. A busy node returns short or empty pages, so this reads further
 * pages until it has enough keys.
 */
export async function listObjectKeys(
  service: string,
  { prefix, wanted, known, takesParts }: KeySearch,
  signal: AbortSignal,
): Promise<ObjectKeyList> {
  const read = (after?: string, last?: ObjectList) => {
    const query = { prefix: prefix || undefined, after };
    return longPollJson<ObjectList>(["stet", "objects", service], { query, signal }, last);
  };
  const listOf = (page: ObjectList, before?: ObjectKeyList): ObjectKeyList => {
    const objects = before === undefined ? page.objects : [...before.objects, ...page.objects];
    const pageCount = (before?.pageCount ?? 0) + 1;
    const isPartial = page.next_page !== null && objects.length < wanted && pageCount * 2 < wanted;
    return { objects, next: page.next_page, isPartial, first: before?.first ?? page, pageCount };
  };
  const readOn = async (list: ObjectKeyList) => listOf(await read(list.next ?? undefined), list);
  if (known?.isPartial) return readOn(known);
  let list = listOf(await read(undefined, known?.pageCount === 1 ? known.first : undefined));
  while (list.isPartial && !takesParts) list = await readOn(list);
  return list;
}

/** Identifies an object. The same key names a different object in each scope. */
export type ObjectName = Pick<ObjectView, "service" | "key" | "scope">;

export function getObject(
  { service, key, scope }: ObjectName,
  signal?: AbortSignal,
  preview = PREVIEW_BYTES,
): Promise<ObjectView> {
  const query = { preview: String(preview), scope: scope ?? undefined };
  return request(["stet", "objects", service, key], { query, ...(signal ? { signal } : {}) });
}

/** Fetches an object with values of up to `WHOLE_BYTES`, so that they can be written back. */
export function getObjectWithFullValues(name: ObjectName): Promise<ObjectView> {
  return getObject(name, undefined, WHOLE_BYTES);
}

/**
 * Changes one state value, or removes it if `value` is null. Nothing is written if the state has
 * changed since the given view of the object was read. Resolves with false if the change is still
 * queued for the key.
 * @throws AdminApiError; Error if the state is too large to be written from the console
 */
export async function changeState(
  { service, key, scope, version }: ObjectView,
  name: string,
  value: string | null,
): Promise<boolean> {
  const whole = await getObjectWithFullValues({ service, key, scope });
  if (whole.has_more_state || whole.state.some(({ is_whole }) => !is_whole)) {
    throw new Error("This state is too large to change here. Use a handler, or the API.");
  }
  const state = new Map<string, string | readonly number[]>(
    whole.state.map((each) => [each.name, each.is_text ? each.value : bytesOf(each.value)]),
  );
  if (value === null) state.delete(name);
  else state.set(name, value);
  const json = { object_key: key, scope, version, new_state: Object.fromEntries(state) };
  const options = { method: "POST", json, query: { wait: "5s" } } as const;
  const path = ["services", service, "state"];
  return (await request<WriteStateReply | undefined>(path, options)) !== undefined;
}

function bytesOf(hexadecimal: string): readonly number[] {
  return (hexadecimal.match(/[\da-f]{2}/gi) ?? []).map((byte) => Number.parseInt(byte, 16));
}

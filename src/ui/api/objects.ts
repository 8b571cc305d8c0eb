/** Objects and workflows: state, lock, promises. */
import type { ObjectList, ObjectView, StateWritten } from "../../admin/console/api-types.ts";
import { request, requestLive } from "./client.ts";

const PREVIEW_BYTES = 4_000;
/** Enough for values that are to be written back as they are. */
const WHOLE_BYTES = 1_000_000;

/** @param known to wait for another one */
export function listObjects(
  service: string,
  query: { readonly prefix?: string | undefined; readonly after?: string | undefined },
  signal?: AbortSignal,
  known?: ObjectList,
): Promise<ObjectList> {
  const options = { query, ...(signal ? { signal } : {}) };
  return requestLive(["stet", "objects", service], options, known);
}

export function getObject(
  service: string,
  key: string,
  signal?: AbortSignal,
  preview = PREVIEW_BYTES,
  scope: string | null = null,
): Promise<ObjectView> {
  const query = { preview: String(preview), scope: scope ?? undefined };
  return request(["stet", "objects", service, key], { query, ...(signal ? { signal } : {}) });
}

/** With values as long as they may be to be written back. */
export function getWholeObject(service: string, key: string): Promise<ObjectView> {
  return getObject(service, key, undefined, WHOLE_BYTES);
}

/**
 * Changes one value of the state; null removes it. Resolves with false if that waits in line for
 * the key.
 *
 * @param version of the state that was read: if it is another one by now, nothing is written
 * @throws Refusal; Error if the state is too large to be written from here
 */
export async function changeState(
  { service, key, version }: ObjectView,
  name: string,
  value: string | null,
): Promise<boolean> {
  const whole = await getWholeObject(service, key);
  if (whole.has_more_state || whole.state.some(({ is_whole }) => !is_whole)) {
    throw new Error("This state is too large to change here. Use a handler, or the API.");
  }
  const state = new Map<string, string | readonly number[]>(
    whole.state.map((each) => [each.name, each.is_text ? each.value : bytesOf(each.value)]),
  );
  if (value === null) state.delete(name);
  else state.set(name, value);
  const json = { object_key: key, version, new_state: Object.fromEntries(state) };
  const options = { method: "POST", json, query: { wait: "5s" } } as const;
  const path = ["services", service, "state"];
  return (await request<StateWritten | undefined>(path, options)) !== undefined;
}

function bytesOf(hexadecimal: string): readonly number[] {
  return (hexadecimal.match(/[\da-f]{2}/gi) ?? []).map((byte) => Number.parseInt(byte, 16));
}

import { compareCodePoints } from "#core/state-machine/index";
import type { EagerState, StateSelection } from "#runtime/invoker/index";

/** Selects the state of an instance that is sent eagerly with the protocol's Start message. */
export function selectEagerState(
  values: ReadonlyMap<string, Uint8Array>,
  { bytesMax, keys: wanted }: StateSelection,
): EagerState {
  const entries: (readonly [string, Uint8Array])[] = [];
  let bytes = 0;
  const keys = [...(wanted === undefined ? values.keys() : new Set(wanted))];
  for (const key of keys.sort(compareCodePoints)) {
    const value = values.get(key);
    if (value === undefined) continue;
    bytes += key.length + value.length;
    if (bytes > bytesMax) return { entries, partial: true, isCut: true };
    entries.push([key, value]);
  }
  return { entries, partial: wanted !== undefined };
}

/** Answers a query by reading the state itself: under encryption, and while an index is built. */
import { splitInstance } from "#core/model/index";
import { fieldReader, stateNameOf } from "#core/model/object-settings";
import type { KeyValueReader } from "#engine";
import { ALL_SCOPES, NO_SCOPE, positionOf } from "#runtime/partition-store/index-keys";
import {
  prefixEnd,
  readInstanceKey,
  readTextKey,
  scopePrefix,
  TABLES,
  tablePrefix,
} from "#runtime/partition-store/keys";
import {
  type FoundObject,
  firstOf,
  isWithin,
  matches,
  type SpaceAnswer,
  type SpaceQuery,
} from "./list-query.ts";

export interface ScanPlace {
  readonly partitionId: number;
  readonly reader: KeyValueReader;
  /** Values of state that it reads at most, of all services in the range, and bytes with keys. */
  readonly bounds: { readonly rowsMax: number; readonly bytesMax: number };
  /** Undefined if the key of the scope is destroyed, and its objects are as good as gone. */
  decryptorOf(scope: string | undefined): ((value: Uint8Array) => Uint8Array) | undefined;
}

/** Undefined if the state is too large to read. */
export async function scanState(
  place: ScanPlace,
  query: SpaceQuery,
): Promise<Omit<SpaceAnswer, "state"> | undefined> {
  const names = new Set(query.sources.map(stateNameOf));
  const all: FoundObject[] = [];
  let [rowCount, bytes] = [0, 0];
  let object: { readonly instance: string; readonly state: Map<string, Uint8Array> } | undefined;
  const start = prefixOf(place.partitionId, query.space);
  const rows = place.reader.iterate({ start, end: prefixEnd(start) }, { bytesMax: 1024 * 1024 });
  for await (const { key, value } of rows) {
    bytes += key.length + value.length;
    if (++rowCount > place.bounds.rowsMax || bytes > place.bounds.bytesMax) return undefined;
    const { instance, rest } = readInstanceKey(key);
    if (instance !== object?.instance) {
      if (object !== undefined) all.push(...examine(place, query, object));
      object = { instance, state: new Map() };
    }
    const name = readTextKey(rest);
    if (names.has(name)) object.state.set(name, value);
  }
  if (object !== undefined) all.push(...examine(place, query, object));
  return firstOf(all, query);
}

/** The rows of a scope share its partition key. */
function prefixOf(partitionId: number, space: string): Uint8Array {
  const table = tablePrefix(partitionId, TABLES.state);
  return space === NO_SCOPE || space === ALL_SCOPES ? table : scopePrefix(table, space);
}

function examine(
  place: ScanPlace,
  query: SpaceQuery,
  { instance, state }: { readonly instance: string; readonly state: Map<string, Uint8Array> },
): readonly FoundObject[] {
  const { scope, service } = splitInstance(instance);
  const isInSpace = query.space === (scope ?? NO_SCOPE) || (query.space === ALL_SCOPES && !!scope);
  const decrypt = service === query.service && isInSpace ? place.decryptorOf(scope) : undefined;
  if (decrypt === undefined) return [];
  const read = fieldReader((name) => {
    const stored = state.get(name);
    return stored && decrypt(stored);
  });
  const values = query.sources.map(read);
  const position = positionOf(read(query.order.source), instance);
  const isFound = matches(query, values) && isWithin(position, query.order);
  return isFound ? [{ position, instance, values }] : [];
}

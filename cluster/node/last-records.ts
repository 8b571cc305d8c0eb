import type { GroupLog } from "../log-store/group-log.ts";
import type { LogStore } from "../log-store/log-store.ts";
import { METADATA_GROUP } from "../placement/replica-locations.ts";

/** Elections and changes of members leave entries without a record at the end of a log. */
const ENTRIES_MAX = 16;

/** Returns the last record of each partition's log, as a hint for operators. */
export function readLastRecords(store: LogStore): Uint8Array[] {
  const partitions = store.groups().filter((group) => group !== METADATA_GROUP);
  return partitions.flatMap((group) => lastRecordOf(store.group(group)) ?? []);
}

function lastRecordOf(log: GroupLog): Uint8Array | undefined {
  const end = log.lastIndex() + 1;
  const entries = log.entries(Math.max(log.firstIndex(), end - ENTRIES_MAX), end, Infinity);
  if (typeof entries === "string") return undefined;
  return entries.findLast(({ type, data }) => type === "normal" && data.length > 0)?.data;
}

import {
  completionIdsOfCommand,
  type InvocationId,
  isNotificationType,
  type JournalEntry,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import { readNotificationHead } from "./notification-head.ts";
import type { JournalTables } from "./partition-state.ts";

/**
 * Returns the entries 0 to `lastIndex` of a journal, followed by the later completions of the
 * commands among them. A restart from that index needs no others.
 */
export function selectJournalPrefix(
  journals: Pick<JournalTables, "select">,
  id: InvocationId,
  lastIndex: number,
): readonly JournalEntry[] {
  const prefix = journals.select(id, { end: lastIndex + 1 });
  const missing = missingCompletionIds(prefix);
  if (missing.size === 0) return prefix;
  const keep = (entry: JournalEntry) =>
    missing.has(completionIdOf(entry) ?? -1) ? entry : undefined;
  const filter = { name: "completions of the prefix", keep };
  return [...prefix, ...journals.select(id, { from: lastIndex + 1, filter })];
}

/** Returns the ids of the completions that commands among these entries lack. */
export function missingCompletionIds(entries: readonly JournalEntry[]): Set<number> {
  const missing = new Set<number>();
  for (const { type, body } of entries) {
    if (isNotificationType(type)) continue;
    for (const id of completionIdsOfCommand(type, body)) missing.add(id);
  }
  for (const entry of entries) missing.delete(completionIdOf(entry) ?? -1);
  return missing;
}

/** Returns the id of a completion, or undefined for any other entry. */
export function completionIdOf({ type, body }: JournalEntry): number | undefined {
  if (!isNotificationType(type) || type === NOTIFICATION_TYPES.signal) return undefined;
  const { key } = readNotificationHead(body);
  return typeof key === "number" ? key : undefined;
}

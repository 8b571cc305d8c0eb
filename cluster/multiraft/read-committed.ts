import { type Entry, isConfChange } from "#raft";
import type { GroupLog } from "../log-store/group-log.ts";
import { SplitProposalAssembler } from "./entry-parts.ts";
import type { CommittedPage } from "./partition-log.ts";

/** The most bytes of entries per read. It is small, since reading blocks the event loop. */
const PAGE_BYTES = 128 * 1024;

/** Reads a page of committed entries; implements `PartitionLog.read`. */
export function readCommittedPage(
  log: GroupLog,
  after: number,
  upTo: number,
): CommittedPage | undefined {
  const parts = new SplitProposalAssembler();
  const entries: Entry[] = [];
  let page = log.entries(after + 1, upTo + 1, PAGE_BYTES);
  const before = typeof page === "string" ? undefined : partsBefore(log, page);
  if (before === undefined) return undefined;
  parts.take(before, () => undefined);
  while (typeof page !== "string") {
    for (const entry of parts.take(page, () => undefined)) entries.push(entry);
    const lastIndex = page.at(-1)?.index ?? upTo;
    if (parts.firstIndex === undefined || lastIndex === upTo) return { entries, lastIndex };
    page = log.entries(lastIndex + 1, upTo + 1, PAGE_BYTES);
  }
  return undefined;
}

/**
 * If a page begins in the middle of a proposal that spans several entries, returns that proposal's
 * earlier entries. Returns undefined if they may have been compacted.
 */
function partsBefore(log: GroupLog, page: readonly Entry[]): Entry[] | undefined {
  const [first] = page;
  const parts: Entry[] = [];
  if (first === undefined || first.type === "normal") return parts;
  for (let index = first.index - 1; index > 0; index--) {
    const found = log.entries(index, index + 1, 0);
    const entry = typeof found === "string" ? undefined : found[0];
    if (entry === undefined) return undefined;
    if (entry.type === "part") parts.unshift(entry);
    else if (!isConfChange(entry.type) && entry.data.length > 0) break;
    if (entry.term !== first.term) break;
  }
  return parts;
}

import { describe, expect, test } from "vitest";
import type { Entry } from "#raft";
import { GroupLog } from "../../../../cluster/log-store/group-log.ts";
import type { GroupMembers } from "../../../../cluster/multiraft/group-members.ts";
import { evictCachedEntries } from "../../../../cluster/multiraft/release-entries.ts";

const MEBIBYTE = 1024 * 1024;

/** A log of large durable entries, and the indexes that are read from disk. */
function logOf(count: number, entryBytes: number) {
  const reads: number[] = [];
  const entries = Array.from({ length: count }, (_, i): Entry => {
    return { index: i + 1, term: 1, type: "normal", data: new Uint8Array(entryBytes) };
  });
  const log = new GroupLog(1, ({ offset }) => {
    reads.push(offset);
    return [entries[offset - 1] as Entry];
  });
  log.append(entries);
  for (const { index } of entries) {
    // The offset stands for the index.
    const location = { segment: 1, offset: index, bytes: entryBytes, batch: 1 };
    log.recordLocation({ firstIndex: index, lastIndex: index, term: 1, location }, log.generation);
  }
  return { log, reads };
}

function membersAt(...matches: readonly number[]): GroupMembers {
  const followers = matches.map((match, i) => ({ id: i + 2, match }));
  const peers = followers.map(({ id }) => id);
  return { peers, liveFollowers: () => followers } as unknown as GroupMembers;
}

describe("applied entries", () => {
  test("stay in memory while a follower that answers lacks them", () => {
    const { log, reads } = logOf(4, 2 * MEBIBYTE);

    evictCachedEntries(log, 3, { members: membersAt(4, 1), node: undefined });
    log.entries(2, 5, Number.POSITIVE_INFINITY);
    expect(reads).toEqual([]);
    log.entries(1, 2, Number.POSITIVE_INFINITY);
    expect(reads).toEqual([1]);
    evictCachedEntries(log, 3, { members: membersAt(4, 4), node: undefined });
    log.entries(3, 5, Number.POSITIVE_INFINITY);

    expect(reads).toEqual([1, 3]);
  });

  test("leave at a tick once all followers have them, however small they are", () => {
    const { log, reads } = logOf(4, 10);

    evictCachedEntries(log, 4, { members: membersAt(4, 2), node: undefined });
    log.entries(1, 5, Number.POSITIVE_INFINITY);

    expect(reads).toEqual([1, 2]);
  });

  test("do not stay for a follower that lacks too much, nor where there is none", () => {
    const { log, reads } = logOf(4, 40 * MEBIBYTE);

    evictCachedEntries(log, 3, { members: membersAt(0), node: undefined });
    log.entries(1, 5, Number.POSITIVE_INFINITY);
    expect(reads).toEqual([1, 2, 3]);
    evictCachedEntries(log, 4, { members: membersAt(), node: undefined });

    expect(log.cachedBytes).toBe(0);
  });
});

import { expect, test } from "vitest";

import type { CommittedEntry, PartitionLog } from "#cluster";
import type { Entry } from "#raft";
import { decodeLogEntries } from "#runtime/partition/backup/log-blocks";
import type { LogTap } from "#runtime/partition/backup/log-tap";
import { readLogBlocks } from "#runtime/partition/backup/read-log";
import { readImageBlocks } from "#runtime/partition-store/index";
import { GroupLog } from "../../../../cluster/log-store/group-log.ts";
import { readCommittedPage } from "../../../../cluster/multiraft/read-committed.ts";

/** A leader whose records are a letter each, or several letters in as many parts. */
class Leader {
  tap: LogTap | undefined;
  reads = 0;
  readonly #log = new GroupLog(1, () => []);
  readonly log = {
    read: (after: number, upTo: number) => {
      this.reads++;
      return readCommittedPage(this.#log, after, upTo);
    },
  } as PartitionLog;

  append(...records: readonly string[]): void {
    for (const record of records) {
      const entries = [...record].map((letter, at): Entry => {
        const partType = at === record.length - 1 ? "last-part" : "part";
        const [index, type] = [
          this.#log.lastIndex() + 1 + at,
          record[1] ? partType : "normal",
        ] as const;
        return { index, term: 1, type, data: Buffer.from(letter) };
      });
      this.#log.append(entries);
      this.tap?.push([{ index: this.#log.lastIndex(), term: 1, data: Buffer.from(record) }]);
    }
  }

  async read(after: number, upTo: number): Promise<string[]> {
    const blocks = [...readLogBlocks(this, { after, upTo, isFollowed: true })];
    const entries: CommittedEntry[] = [];
    for await (const block of readImageBlocks(ReadableStream.from(blocks as Uint8Array[]))) {
      entries.push(...decodeLogEntries(block));
    }
    return entries.map(({ index, data }) => `${index}${Buffer.from(data)}`);
  }
}

test("a record in parts belongs to the range that has its last part", async () => {
  const leader = new Leader();
  leader.append("a", "bcd", "e");

  expect([await leader.read(0, 3), await leader.read(3, 5)]).toEqual([["1a"], ["4bcd", "5e"]]);
});

test("a leader reads its log only until it has copied the records on their way", async () => {
  const leader = new Leader();
  leader.append("a", "b");
  await leader.read(0, 1);
  leader.append("c", "de", "f");
  const both = await leader.read(1, 4);
  leader.reads = 0;

  expect([both, await leader.read(4, 6), leader.reads]).toEqual([["2b", "3c"], ["5de", "6f"], 0]);
});

test("a range that is asked for again, or that skips one, has exactly its records", async () => {
  const leader = new Leader();
  await leader.read(0, 0);
  leader.append("a", "b", "c", "d");

  const ranges = [await leader.read(0, 1), await leader.read(0, 2), await leader.read(3, 4)];

  expect(ranges).toEqual([["1a"], ["1a", "2b"], ["4d"]]);
});

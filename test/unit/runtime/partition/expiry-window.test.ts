// Method: the model is a sorted list. Entries come at any time, also while a page is read.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { ExpiryQueueEntry } from "#core/state-machine/objects/catalogue";
import { ExpiryQueueCache } from "#runtime/partition/leadership/expiry-window";

const time = fc.nat(12);
/** Some batches are larger than a page. */
const batch = fc.record({ timeMs: time, count: fc.constantFrom(1, 1, 1, 2, 300) });
const batches = fc.array(batch, { maxLength: 2 });
const turn = fc.record({
  before: batches,
  during: batches,
  upToMs: time,
  countMax: fc.constantFrom(1, 32, 1_000),
});

function compare(left: ExpiryQueueEntry, right: ExpiryQueueEntry): number {
  if (left.timeMs !== right.timeMs) return left.timeMs - right.timeMs;
  return left.instance === right.instance ? 0 : left.instance < right.instance ? -1 : 1;
}

test("a window gives out the first entries of its queue, each once, and misses none", async () => {
  const property = fc.asyncProperty(fc.array(turn, { minLength: 5 }), async (turns) => {
    const window = new ExpiryQueueCache();
    const queue: ExpiryQueueEntry[] = [];
    /** Entries that no read finds yet. */
    const unflushed = new Set<ExpiryQueueEntry>();
    let number = 0;
    const add = (added: readonly { timeMs: number; count: number }[]) => {
      for (const { timeMs, count } of added) {
        // A later entry may sort before or behind the earlier ones of its time.
        for (let i = 0; i < count; i++) {
          const entry = { timeMs, instance: `${++number % 7}-${number}` };
          queue.push(entry);
          unflushed.add(entry);
        }
        window.note(timeMs);
      }
      queue.sort(compare);
    };
    const take = async ({ during, ...wish }: Omit<(typeof turns)[number], "before">) => {
      const taken = await window.take(wish, {
        flush: async () => unflushed.clear(),
        async read(after, limit) {
          const page = queue.filter((each) => compare(each, after) > 0 && !unflushed.has(each));
          add(during);
          return page.slice(0, limit);
        },
      });
      expect(taken).toEqual(queue.splice(0, taken.length));
      expect(taken.length).toBeLessThanOrEqual(wish.countMax);
      expect(taken.at(-1)?.timeMs ?? 0).toBeLessThanOrEqual(wish.upToMs);
      expect(window.firstMs).toBeLessThanOrEqual(queue[0]?.timeMs ?? Number.POSITIVE_INFINITY);
    };

    for (const { before, ...rest } of turns) {
      add(before);
      await take(rest);
    }
    for (let i = 0; i < 100; i++) await take({ during: [], upToMs: 12, countMax: 1_000 });

    expect([queue, window.firstMs]).toEqual([[], Number.POSITIVE_INFINITY]);
  });

  await fc.assert(property, { numRuns: 20 });
});

test("a backlog takes one flush, although calls keep adding entries behind it", async () => {
  const window = new ExpiryQueueCache();
  const backlog = Array.from({ length: 2_000 }, (_, i) => ({ timeMs: i + 1, instance: "" }));
  let [flushes, count] = [0, 0];
  const queue = {
    flush: async () => void flushes++,
    read: async ({ timeMs }: ExpiryQueueEntry, limit: number) =>
      backlog.slice(timeMs, timeMs + limit),
  };

  while (window.firstMs <= 5_000) {
    count += (await window.take({ upToMs: 5_000, countMax: 64 }, queue)).length;
    window.note(9_000);
  }

  expect([count, flushes]).toEqual([2_000, 1]);
});

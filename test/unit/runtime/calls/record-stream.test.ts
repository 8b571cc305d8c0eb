import { describe, expect, test } from "vitest";
import { RecordStream } from "#runtime/calls/record-stream";

const RECORDS = 60_000;

/** A source whose records are all refused, and that reads when it likes. */
function startRefused() {
  const stream = new RecordStream<number>();
  const taken = { count: 0 };
  const sending = (async () => {
    for (let offset = 0; offset < RECORDS; offset++) {
      await stream.refuse(offset, offset);
      taken.count += 1;
    }
    stream.end();
  })();
  return { stream, taken, sending };
}

/** Until everything has happened that waits for nothing outside. */
async function settled(): Promise<void> {
  for (let i = 0; i < 10; i++) await new Promise(setImmediate);
}

async function lastCommitted(stream: RecordStream<never>): Promise<number | undefined> {
  let last: number | undefined;
  for await (const { committedOffset } of stream.progress()) last = committedOffset;
  return last;
}

describe("refusals", () => {
  test("that are not read make the source wait", async () => {
    const { stream, taken, sending } = startRefused();
    await expect.poll(() => taken.count).toBeGreaterThan(40_000);
    await settled();

    expect(taken.count).toBeLessThan(RECORDS);

    const offsets: number[] = [];
    for await (const { refused } of stream.progress()) offsets.push(...refused);
    await sending;
    expect(offsets).toEqual(Array.from({ length: RECORDS }, (_, offset) => offset));
  });

  test("are not told while an earlier record is under way, since a cut repeats both", async () => {
    const stream = new RecordStream<string>();
    const first = Promise.withResolvers<void>();
    await stream.add({ offset: 1, orderKey: undefined, byteCount: 0, submit: () => first.promise });
    await stream.refuse(2, "busy");

    const next = stream.progress().next();
    await settled();
    first.resolve();

    expect((await next).value).toEqual({ committedOffset: 2, refused: ["busy"] });
  });

  test("are told in several answers, each of which commits its own", async () => {
    const { stream, taken } = startRefused();
    await expect.poll(() => taken.count).toBeGreaterThan(40_000);

    let toldUpTo = -1;
    for await (const { refused, committedOffset } of stream.progress()) {
      expect(refused.length).toBeLessThanOrEqual(1_000);
      toldUpTo = refused.at(-1) ?? toldUpTo;
      expect(committedOffset).toBe(toldUpTo);
    }
    expect(toldUpTo).toBe(RECORDS - 1);
  });
});

describe("records under way", () => {
  const limits = { records: 5, bytes: 100 };

  test.each([
    ["many times as large as the room", 10],
    ["each as large as the room", 100],
  ])("leave their room when they are done: %s", async (_, byteCount) => {
    const stream = new RecordStream<never>(limits);
    let taken = 0;
    void (async () => {
      for (let offset = 0; offset < 50; offset++) {
        await stream.add({ offset, orderKey: "k", byteCount, submit: async () => {} });
        taken += 1;
      }
      stream.end();
    })();
    await settled();

    expect(taken).toBe(50);
    expect(await lastCommitted(stream)).toBe(49);
  });

  test.each([
    ["bytes", 50, 2],
    ["number", 0, 5],
  ])("make the source wait by their %s", async (_, byteCount, expected) => {
    const stream = new RecordStream<never>(limits);
    let submitted = 0;
    const submit = () => {
      submitted += 1;
      return new Promise(() => {});
    };
    void (async () => {
      for (let offset = 0; offset < 50; offset++) {
        await stream.add({ offset, orderKey: undefined, byteCount, submit });
      }
    })();
    await settled();

    expect(submitted).toBe(expected);
  });

  test("are not overtaken by others of their key when one fails, nor by those that come", async () => {
    const stream = new RecordStream<never>();
    const lost = Promise.withResolvers<void>();
    const submitted: number[] = [];
    const add = (offset: number, done?: Promise<void>) => {
      const submit = async () => {
        submitted.push(offset);
        await done;
      };
      return stream.add({ offset, orderKey: "k", byteCount: 1, submit });
    };
    await add(0);
    await add(1, lost.promise);
    await add(2);
    lost.reject(new Error("no leader"));
    await settled();

    await expect(add(3)).rejects.toThrow("no leader");

    expect(submitted).toEqual([0, 1]);
    const progress = stream.progress();
    expect(await progress.next()).toMatchObject({ value: { committedOffset: 0 } });
    await expect(progress.next()).rejects.toThrow("no leader");
  });

  test("are finished when the stream stops, and those behind them come again", async () => {
    const stream = new RecordStream<never>();
    const submitted: number[] = [];
    const add = (offset: number) => {
      const submit = async () => submitted.push(offset);
      return stream.add({ offset, orderKey: "k", byteCount: 1, submit });
    };
    await add(0);
    await add(1);

    stream.stop(new Error("stopping"));
    await add(2);
    stream.end();

    await expect(lastCommitted(stream)).rejects.toThrow("stopping");
    expect(submitted).toEqual([0, 1]);
  });
});

test("the last progress awaits submissions, and names what is durable past a failure", async () => {
  const stream = new RecordStream<string>();
  const [slow, failing] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await stream.refuse(0, "early");
  for (const [at, { promise }] of [failing, slow].entries())
    await stream.add({ offset: at + 1, orderKey: undefined, byteCount: 0, submit: () => promise });
  await stream.refuse(3, "late");
  failing.reject(new Error("lost"));

  const updates: object[] = [];
  void settled().then(() => slow.resolve());
  for await (const update of stream.lastProgress()) updates.push(update);

  expect(updates).toEqual([
    { committedOffset: 0, refused: ["early"] },
    { committedOffset: 0, refused: [], durableOffsets: [2] },
  ]);
});

// Method: handlers and the runs of their steps use a stream on a real store whose caches hold
// nothing. `model.test.ts` mixes drafts, late runs and others' appends at random.
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import {
  failureOf,
  formatOffset,
  parseOffset,
  type StreamCall,
  type StreamWrite,
  streamIdOf,
} from "#core/model/index";
import type { Command } from "#core/state-machine/index";
import { DRAFT_APPENDS_MAX, DRAFT_BYTES_MAX } from "#core/state-machine/streams/stream-edit";
import type { StreamHead } from "#core/state-machine/streams/stream-rows";
import { CRAMPED, effectsOf, ROOMY, TestPartition } from "#fixtures/partition";
import {
  END,
  invoke,
  KEPT,
  local,
  objectTarget,
  output,
  PIN,
  suspend,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import {
  appendOf,
  BOUNDS,
  configureOf,
  createOf,
  messagesOf,
  openOf,
  streamCall,
  streamRequestOf,
} from "#fixtures/stream-commands";
import { StreamPartition } from "#fixtures/stream-partition";

let streams: StreamPartition;
beforeEach(async () => {
  streams = new StreamPartition(await TestPartition.open(CRAMPED));
});
afterEach(() => assertPartitionInvariants(streams.partition));

const READ: StreamCall = { kind: "read", from: undefined };
const OPERATION = { requestId: undefined, deduplicationId: undefined };
const reset = (drop: number) => ({ stet: "reset", drop, type: "undo" });
const commit = (draft: string, count?: number): StreamCall => ({ kind: "commit", draft, count });
const failed = (status: number, words: string) => ({
  status,
  message: expect.stringContaining(words),
});
const operate = (kind: "kill-invocation" | "cancel-invocation", name: string): Command => ({
  kind,
  invocationId: local(name),
  ...OPERATION,
});

/** One run of the step of the writer `w`; returns its draft. */
async function run(...words: string[]): Promise<string> {
  const draft = await streams.begin("w");
  await streams.batch(words.map((word) => appendOf([word], { draft })));
  await streams.partition.flush();
  return draft;
}

describe("a draft", () => {
  beforeEach(() => streams.call("a", openOf("w")).then(() => undefined));

  test("says so if its stream has been closed meanwhile", async () => {
    const draft = await run("Do");
    await streams.write(appendOf(["end"], { closes: true }));

    expect(await streams.write(appendOf(["not"], { draft }))).toMatchObject({
      code: "STREAM_WRITER_ENDED",
      message: expect.stringContaining("is closed"),
    });
  });

  test("of a failed run is taken back by a reset, and what others have appended stays", async () => {
    const first = await run("Do", "not");
    await streams.write(appendOf(["other"]));
    const second = await run("Yes");
    const late = await streams.write(appendOf(["ship"], { draft: first }));
    expect(late).toMatchObject({ code: "STREAM_WRITER_ENDED" });
    expect(await streams.values("committed")).toEqual(["other"]);

    expect(await streams.call("a", commit(second, 1))).toMatchObject({ closed: false });

    expect(await streams.values("all")).toEqual(["Do", "not", "other", reset(3), "other", "Yes"]);
    expect(await streams.values("committed")).toEqual(["other", "Yes"]);
  });

  test("has producers of its own, so a retry starts at sequence 0 again", async () => {
    const producer = { id: "model", epoch: 0, sequence: 0 };
    await streams.write(appendOf(["No"], { draft: await run(), producer }));
    const draft = await run();
    await streams.batch([1, 2].map(() => appendOf(["Yes"], { draft, producer })));
    await streams.call("a", commit(draft));

    expect(await streams.values("committed")).toEqual(["Yes"]);
  });

  test.each([
    [16, { closed: false }, ["journaled"]],
    [17, failed(409, "does not have the draft"), []],
  ])("that %i late runs have overtaken is committed or refused", async (count, told, values) => {
    const draft = await run("journaled");
    for (let i = 0; i < count; i++) await run("late");

    expect(await streams.call("a", commit(draft))).toMatchObject(told);
    expect(await streams.values("committed")).toEqual(values);
  });

  test("that lacks a message is refused, and the handler can open another writer", async () => {
    const told = await streams.call("a", commit(await run("half"), 2));

    expect(told).toEqual(failed(409, "has 1 messages of this draft, and the step has sent 2"));
    expect(await streams.values("all")).toEqual(["half", reset(1)]);
    expect(await streams.call("a", openOf("next"))).toMatchObject({ closed: false });
  });

  test("is safe from other invocations", async () => {
    const draft = await run("mine");

    expect(await streams.call("b", openOf("other"))).toEqual(failed(409, local("a")));
    expect(await streams.call("b", commit(draft))).toEqual(failed(409, "no open writer"));
    await streams.call("b", { kind: "abandon" });
    await streams.call("b", openOf("other"));
    await streams.attempt("b", output(), END);
    await streams.call("a", commit(draft));

    expect(await streams.values("committed")).toEqual(["mine"]);
  });

  test("ends when its stream is closed, which the commit is told", async () => {
    const draft = await run("half");
    await streams.write(appendOf(["last"], { closes: true }));

    expect(await streams.call("a", commit(draft))).toEqual(failed(409, "is closed"));
    expect(await streams.page("committed")).toMatchObject({ values: ["last"], isAtEnd: true });
  });

  test("is not trimmed, and outlasts the usual retention", async () => {
    await streams.call("a", configureOf({ keptBytes: 1 }));
    const draft = await run("one", "two", "three");
    await run("late", "later");
    await streams.pass(3 * BOUNDS.retentionMs);
    expect(await streams.values("all")).toEqual(["one", "two", "three", reset(3), "late", "later"]);

    expect(await streams.call("a", commit(draft, 3))).toMatchObject({ closed: false });
  });

  test.each([
    ["bytes", { bytes: DRAFT_BYTES_MAX - 3 }],
    ["appends", { position: DRAFT_APPENDS_MAX - 1 }],
  ])("has a bound in %s, which also counts those of others", async (_name, sums) => {
    const draft = await run("x");
    const stretch = (head: StreamHead) => ({ end: { ...head.end, ...sums } });

    const outcomes = await withHead(stretch, [appendOf(["y"], { draft }), appendOf(["z"])]);

    const message = expect.stringContaining("while one draft is open");
    expect(outcomes).toMatchObject([{ kind: "done" }, { code: "STREAM_FULL", message }]);
  });

  test.each([
    ["earlier than the open one", -1_000, -1_001, false],
    ["at the same time", -1_000, -1_000, true],
    ["later", -1_000, -999, true],
    ["at an unknown time", -1_000, undefined, true],
    ["before one of the future", 3_600_000, -1_000, true],
  ])("whose attempt has started %s", async (_, openMs, nextMs, begins) => {
    const begin = (ms: number | undefined) =>
      streams.write({ kind: "begin", writer: "w", attemptMs: ms && streams.partition.nowMs + ms });
    const open = await begin(openMs);

    const next = await begin(nextMs);

    expect(next).toMatchObject({ kind: "done", isNew: begins });
    expect(begins ? next : open).toMatchObject({
      draft: (await streams.head())?.writer?.draft?.id,
    });
  });

  test("cannot begin in a stream that has too many discarded ones", async () => {
    const range = (i: number) => ({ from: 3 * i, to: { position: 3 * i + 2, hash: 1 } });
    const discard = (count: number) => () => ({
      discarded: Array.from({ length: count }, (_, i) => range(i)),
    });
    const begin = { kind: "begin", writer: "w" } as const;

    expect(await withHead(discard(9_999), [begin])).toMatchObject([{ kind: "done" }]);
    expect(await withHead(discard(10_000), [begin])).toMatchObject([{ code: "STREAM_FULL" }]);
  });
});

/** Writes to a copy of the stream whose head is changed, since to get there would take too long. */
async function withHead(change: (head: StreamHead) => Partial<StreamHead>, writes: StreamWrite[]) {
  const copy = new StreamPartition(await TestPartition.open(ROOMY));
  const head = (await streams.head()) as StreamHead;
  copy.partition.store.streams.putHead(streamIdOf(head), { ...head, ...change(head) });
  copy.partition.store.commitRecord(1);
  return copy.batch(writes);
}

const ENDS: Readonly<Record<string, () => Promise<unknown>>> = {
  returns: () => streams.attempt("a", output(), END),
  fails: () => streams.attempt("a", { kind: "fail", failure: failureOf(500, "no") }),
  "is killed": () => streams.apply(operate("kill-invocation", "a")),
  async "is killed in its sleep"() {
    await streams.attempt("a", suspend(9_999));
    await streams.apply(operate("kill-invocation", "a"));
  },
  async "is killed in a pause"() {
    await streams.attempt("a", { kind: "pause", cause: undefined, isAskedFor: undefined });
    await streams.apply(operate("kill-invocation", "a"));
  },
  async "is cancelled"() {
    await streams.apply(operate("cancel-invocation", "a"));
    await streams.attempt("a", output(), END);
  },
};

describe.each(Object.entries(ENDS))("an invocation that %s", (_name, end) => {
  test.each([
    ["discards its draft", false, []],
    ["keeps its draft, if it has asked for that", true, ["half"]],
  ])("%s", async (_what, keeps, values) => {
    await streams.call("a", openOf("w", keeps));
    await run("half");

    await end();

    expect(await streams.page("committed")).toMatchObject({ values, isAtEnd: false });
    expect(await streams.write({ kind: "begin", writer: "w" })).toMatchObject({ kind: "refused" });
  });

  test("closes the stream that closes with it", async () => {
    await streams.call("a", configureOf({ closesWithCaller: true }));
    const second = await streams.call("b", configureOf({ closesWithCaller: true }));
    await streams.attempt("b", output(), END);
    expect(second).toEqual(failed(409, "already closes with"));
    expect(await streams.page("all")).toMatchObject({ isAtEnd: false });

    await end();

    expect(await streams.page("all")).toMatchObject({ isAtEnd: true });
  });
});

test("a restart that is killed while it waits for its turn frees its writer", async () => {
  await streams.apply(invoke(local("a"), { target: objectTarget() }));
  await streams.attempt("a", PIN, output(), END);
  await streams.apply(invoke(local("holder"), { target: objectTarget() }));
  await streams.apply({
    kind: "restart-invocation",
    ...{ invocationId: local("a"), newInvocationId: local("b"), from: 0, retention: KEPT },
    ...{ pinChange: { kind: "keep" }, writers: [streamRequestOf(openOf("w"))], ...OPERATION },
  });
  await run("again");
  expect(await streams.partition.status(local("b"))).toBe("inboxed");

  await streams.apply(operate("kill-invocation", "b"));

  expect(await streams.values("all")).toEqual(["again", reset(1)]);
});

test("an invocation has a bound for its writers, and each that ends makes room", async () => {
  streams = new StreamPartition(await TestPartition.open(ROOMY));
  await streams.call("a", { kind: "ensure" });
  const opens = Array.from({ length: 1_000 }, (_, i) =>
    streamCall(streamRequestOf(openOf("w"), { scope: undefined, name: `${i}` }), 1_000 + i),
  );
  await streams.attempt("a", ...opens);
  expect(await streams.call("a", openOf("w"))).toEqual(failed(429, "1000 open writers"));

  const abandon = streamRequestOf({ kind: "abandon" }, { scope: undefined, name: "7" });
  await streams.attempt("a", streamCall(abandon, 5_000));

  expect(await streams.call("a", openOf("w"))).toMatchObject({ closed: false });
});

test("handlers cannot use a stream that is not JSON, and operators hear of a refused send", async () => {
  await streams.write(createOf({ contentType: "text/plain" }));
  const append = { kind: "append", messages: messagesOf([1]) } as const;

  for (const action of [append, READ, openOf("w")]) {
    expect(await streams.call("a", action)).toEqual(failed(409, "text/plain"));
  }
  const effects = await streams.attempt("a", streamCall(streamRequestOf(append), 99, false));
  expect(effectsOf(effects, "stream-send-refused")).toMatchObject([{ senderId: local("a") }]);
});

test("a read that does not wait gets an empty page, from which the next read continues", async () => {
  await streams.call("a", openOf("w"));
  const draft = await run("yes");
  const now = { kind: "read", from: undefined, isImmediate: true } as const;

  const empty = await streams.call("r", now);
  expect(empty).toMatchObject({ messages: [], closed: false });
  expect((await streams.head())?.waiting).toEqual([]);

  await streams.call("a", commit(draft));
  const from = parseOffset(String(empty?.["offset"]));
  expect(await streams.call("r", { ...now, from })).toMatchObject({ messages: ["yes"] });
});

describe("a handler that waits for messages", () => {
  test("is woken by a commit, and by no draft", async () => {
    const read = await streams.ask("r", READ);
    await streams.attempt("r", suspend(read));
    await streams.call("a", openOf("w"));
    await run("no");
    const draft = await run("yes");
    expect(await streams.partition.status(local("r"))).toBe("suspended");

    const { offset } = (await streams.call("a", commit(draft))) ?? {};

    expect(await streams.partition.status(local("r"))).toBe("invoked");
    expect(await streams.told("r", read)).toEqual({ messages: ["yes"], offset, closed: false });
  });

  test("has missed nothing if only a discarded draft is trimmed", async () => {
    await streams.call("a", configureOf({ keptBytes: 1 }));
    const read = await streams.ask("r", READ);
    await streams.call("a", openOf("w"));
    await run("no", "never");
    await streams.call("a", { kind: "abandon" });

    await streams.write(appendOf(["yes"]));

    expect(await streams.told("r", read)).toMatchObject({ messages: ["yes"] });
  });

  test.each([
    ["close", { messages: [], closed: true }],
    ["delete", failed(404, "does not exist")],
  ] as const)("hears of a %s", async (kind, told) => {
    const read = await streams.ask("r", READ);

    await streams.call("a", { kind });

    expect(await streams.told("r", read)).toMatchObject(told);
  });

  test("keeps the stream for one more retention, after an empty answer", async () => {
    const read = await streams.ask("r", READ);

    await streams.pass(BOUNDS.retentionMs);

    const offset = formatOffset({ position: 0, hash: 0 });
    expect(await streams.told("r", read)).toEqual({ messages: [], offset, closed: false });
    expect(await streams.values("all")).toEqual([]);
    await streams.pass(BOUNDS.retentionMs);
    expect(await streams.head()).toBeUndefined();
  });

  test("is refused if a thousand others wait, unless those have waited for long", async () => {
    await waitWith(1_000);
    expect(await streams.call("late", READ)).toEqual(failed(429, "at most 1000 handlers"));

    await streams.pass(60_000);

    expect(await streams.call("late", READ)).toBeUndefined();
    expect(await streams.told("r", 1_000)).toMatchObject({ messages: [] });
  });

  test("gets a large append in a later record, if the answers to others fill the first", async () => {
    await waitWith(7);
    const first = streams.log.length;

    await streams.write(appendOf(["x".repeat(2 ** 20)]));

    const sent = effectsOf(streams.log[first]?.effects ?? [], "enqueue-outbox");
    expect(sent.map(({ message }) => message.kind)).toEqual(["wake-stream"]);
    expect(await streams.told("r", 1_006)).toMatchObject({ messages: { length: 1 } });
  });
});

/** Lets one handler wait so many times, with the calls from the number 1,000 on. */
async function waitWith(count: number): Promise<void> {
  await streams.call("r", { kind: "ensure" });
  const reads = Array.from({ length: count }, (_, i) =>
    streamCall(streamRequestOf(READ), 1_000 + i),
  );
  await streams.attempt("r", ...reads);
}

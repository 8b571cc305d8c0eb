import { beforeEach, describe, expect, test } from "vitest";

import { FrameQueue, type FrameSink } from "../../../../cluster/transport/frame-queue.ts";

/** Takes messages, and holds back its answers until told. */
class HeldSink implements FrameSink {
  readonly messages: string[] = [];
  #onWritten: (() => void) | undefined;

  write(bytes: Uint8Array, onWritten: () => void): void {
    this.messages.push(Buffer.from(bytes).toString());
    this.#onWritten = onWritten;
  }

  answer(): void {
    this.#onWritten?.();
  }
}

let deferred: (() => void)[];
let sink: HeldSink;

beforeEach(() => {
  deferred = [];
  sink = new HeldSink();
});

function createQueue(bytesMax = Number.POSITIVE_INFINITY): FrameQueue {
  return new FrameQueue({ bytesMax, defer: (run) => deferred.push(run) });
}

function add(queue: FrameQueue, frame: string): void {
  queue.writer.writeRaw(Buffer.from(frame));
  queue.added();
}

function endTurn(): void {
  for (const run of deferred.splice(0)) run();
}

const large = (letter: string) => letter.repeat(300 * 1024);

describe("frames", () => {
  test("of one turn leave as one message when it ends", () => {
    const queue = createQueue();
    queue.attach(sink);

    add(queue, "a");
    add(queue, "b");
    add(queue, "c");
    expect(sink.messages).toEqual([]);
    endTurn();

    expect(sink.messages).toEqual(["abc"]);
    expect(deferred).toEqual([]);
    expect([queue.sentFrames, queue.sentBatches, queue.queuedBytes]).toEqual([3, 1, 0]);
  });

  test("that are urgent leave with the next message, and pass the others", () => {
    const queue = createQueue();
    queue.attach(sink);
    for (const letter of "abc") add(queue, large(letter));
    add(queue, "d");
    endTurn();

    queue.writer.writeRaw(Buffer.from("!"));
    queue.addedUrgent();
    add(queue, "e");
    for (let i = 0; i < 4; i++) sink.answer();

    expect(sink.messages).toEqual([large("a"), `${large("b")}!`, large("c"), "de"]);
    expect([queue.sentFrames, queue.queuedBytes]).toEqual([6, 0]);
  });

  test("that are urgent keep their order among themselves", () => {
    const queue = createQueue();
    for (const mark of "12") {
      queue.writer.writeRaw(Buffer.from(mark));
      queue.addedUrgent();
      add(queue, large("a"));
    }

    queue.attach(sink);

    expect(sink.messages.map((message) => message.replaceAll("a", ""))).toEqual(["12"]);
  });

  test("that are urgent are dropped with the others", () => {
    const queue = createQueue();
    add(queue, large("a"));
    queue.writer.writeRaw(Buffer.from("!"));
    queue.addedUrgent();

    queue.clear();
    add(queue, "b");
    queue.attach(sink);

    expect([sink.messages, queue.droppedFrames]).toEqual([["b"], 2]);
  });

  test("that need no order pass large ones, which have their turn after each message", () => {
    const queue = new FrameQueue({
      bytesMax: Number.POSITIVE_INFINITY,
      defer: (run) => deferred.push(run),
      isUnordered: true,
    });
    add(queue, "a");
    add(queue, large("L"));
    add(queue, large("M"));
    add(queue, "b");
    queue.attach(sink);
    add(queue, "c");
    for (let i = 0; i < 3; i++) sink.answer();

    const seen = sink.messages.map((text) => (text.length > 9 ? text[0] : text));
    expect(seen).toEqual(["ab", "L", "c", "M"]);
    expect([queue.queuedBytes, queue.sentFrames]).toEqual([0, 5]);
  });

  test("leave before the end of the turn when asked to", () => {
    const queue = createQueue();
    queue.attach(sink);

    add(queue, "a");
    queue.flush();
    endTurn();

    expect(sink.messages).toEqual(["a"]);
  });

  test("gather while the stream is busy", () => {
    const queue = createQueue();
    queue.attach(sink);
    add(queue, "a");
    endTurn();

    add(queue, "b");
    endTurn();
    add(queue, "c");
    endTurn();
    expect(sink.messages).toEqual(["a"]);
    sink.answer();

    expect(sink.messages).toEqual(["a", "bc"]);
  });

  test("that are large leave one by one", () => {
    const queue = createQueue();
    queue.attach(sink);

    add(queue, large("a"));
    add(queue, large("b"));
    endTurn();
    expect(sink.messages.map((message) => message[0])).toEqual(["a"]);
    sink.answer();

    expect(sink.messages.map((message) => message[0])).toEqual(["a", "b"]);
  });

  test("wait for a stream, and leave when there is one", () => {
    const queue = createQueue();

    add(queue, "a");
    endTurn();
    queue.attach(sink);

    expect(sink.messages).toEqual(["a"]);
  });

  test("beyond the bound push out the oldest, which are counted", () => {
    const queue = createQueue(1024 * 1024);
    queue.attach(sink);
    add(queue, "first");
    endTurn();

    for (const letter of "abcdef") {
      add(queue, large(letter));
      expect(queue.queuedBytes).toBeLessThanOrEqual(1024 * 1024);
    }
    for (let i = 0; i < 10; i++) sink.answer();

    expect(queue.droppedFrames).toBe(3);
    expect(sink.messages.map((message) => message[0])).toEqual(["f", "d", "e", "f"]);
    expect(queue.queuedBytes).toBe(0);
  });

  test("stay in order when the stream is replaced, and late answers of the old one count for nothing", () => {
    const queue = createQueue();
    const old = sink;
    queue.attach(old);
    add(queue, "a");
    endTurn();
    add(queue, "b");

    queue.detach();
    sink = new HeldSink();
    queue.attach(sink);
    add(queue, "c");
    old.answer();
    endTurn();

    expect(old.messages).toEqual(["a"]);
    expect(sink.messages).toEqual(["b"]);
    sink.answer();
    expect(sink.messages).toEqual(["b", "c"]);
  });

  test("are dropped and counted when the queue is cleared", () => {
    const queue = createQueue();
    add(queue, "a");
    add(queue, "b");

    queue.clear();
    queue.attach(sink);

    expect(sink.messages).toEqual([]);
    expect(queue.droppedFrames).toBe(2);
  });

  test("that were refused halfway leave nothing, wherever the next one begins", () => {
    const queue = createQueue();
    queue.attach(sink);
    const refuse = (frame: string) => queue.writer.writeRaw(Buffer.from(frame));

    refuse("half");
    add(queue, "a");
    refuse("half");
    expect(queue.queuedBytes).toBe(1);
    add(queue, "b");
    refuse("half");
    endTurn();
    sink.answer();
    add(queue, "c");
    endTurn();

    expect(sink.messages).toEqual(["ab", "c"]);
  });
});

test.each([
  [true, 262_144, "ba"],
  [true, 262_143, "ab"],
  [false, 262_144, "ab"],
])(
  "if frames may overtake (%s), parts of %i bytes and a small frame leave as %s",
  (isUnordered, bytes, order) => {
    const queue = new FrameQueue({
      bytesMax: Infinity,
      defer: (run) => deferred.push(run),
      isUnordered,
    });
    queue.attach(sink);

    queue.addParts([Buffer.alloc(bytes - 1, "a"), Buffer.from("a")]);
    expect([queue.queuedBytes, deferred.length]).toEqual([bytes, 1]);
    add(queue, "b");
    endTurn();
    sink.answer();

    expect([sink.messages.join("").replace(/a+/, "a"), queue.queuedBytes]).toEqual([order, 0]);
  },
);

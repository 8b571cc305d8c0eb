import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { LOG_BUFFER_BYTES_MAX, LogOutput } from "#platform/telemetry/log-output";

beforeEach(() => {
  vi.useFakeTimers();
});

afterEach(() => {
  vi.useRealTimers();
});

/** An output whose reader takes `room` bytes, and then fails with `code`. */
function createOutput() {
  const reader = { room: Number.POSITIVE_INFINITY, code: "EAGAIN", text: "" };
  const dropped: string[] = [];
  const output = new LogOutput({
    write: (bytes) => {
      const taken = Math.min(bytes.length, reader.room);
      if (taken === 0) throw Object.assign(new Error("No room"), { code: reader.code });
      reader.room -= taken;
      reader.text += Buffer.from(bytes.subarray(0, taken)).toString("latin1");
      return taken;
    },
    gapLine: (count) => `(${count} missing)\n`,
    onDropped: (reason) => dropped.push(reason),
  });
  return { output, reader, dropped };
}

describe("the output of a log", () => {
  test("writes a line before it returns", () => {
    const { output, reader } = createOutput();

    output.write("one\n");

    expect(reader.text).toBe("one\n");
    expect(vi.getTimerCount()).toBe(0);
  });

  test("keeps lines whole and in order when the reader stalls in the middle of one", () => {
    const { output, reader, dropped } = createOutput();
    reader.room = 6;

    for (const line of ["one\n", "two\n", "three\n"]) output.write(line);
    expect(reader.text).toBe("one\ntw");
    reader.room = 3;
    vi.advanceTimersByTime(20);
    expect(reader.text).toBe("one\ntwo\nt");
    reader.room = Number.POSITIVE_INFINITY;
    vi.advanceTimersByTime(1_000);
    output.write("four\n");

    expect(reader.text).toBe("one\ntwo\nthree\nfour\n");
    expect(dropped).toEqual([]);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("writes lines that waited in whole pieces, between which other nodes may write", () => {
    const pieces: string[] = [];
    let isRead = false;
    const output = new LogOutput({
      write: (bytes) => {
        if (!isRead) throw Object.assign(new Error("No room"), { code: "EAGAIN" });
        pieces.push(Buffer.from(bytes).toString());
        return bytes.length;
      },
      gapLine: () => "",
      onDropped: () => undefined,
    });
    const lines = Array.from({ length: 100 }, (_, line) => `${line} ${"x".repeat(line * 5)}\n`);
    for (const line of lines) output.write(line);
    isRead = true;
    vi.advanceTimersByTime(1_000);

    expect(pieces.join("")).toBe(lines.join(""));
    expect(pieces.length).toBeLessThan(lines.length / 5);
    // A pipe takes so many bytes whole or not at all.
    expect(pieces.every((piece) => piece.length <= 4_096 && piece.endsWith("\n"))).toBe(true);
  });

  test("goes on at the pace of a reader who comes back after a while", () => {
    const { output, reader } = createOutput();
    reader.room = 0;
    output.write("x".repeat(100));
    vi.advanceTimersByTime(60_000);

    // The next try is up to a second away; those that follow it are not.
    for (let passedMs = 0; passedMs < 1_200; passedMs += 20) {
      reader.room = 10;
      vi.advanceTimersByTime(20);
    }

    expect(reader.text).toHaveLength(100);
  });

  test.each([
    ["EAGAIN", "no program reads them"],
    ["EPIPE", "their reader has gone"],
    ["ENOSPC", "their disk is full"],
    ["EIO", "EIO"],
  ])("drops, counts and marks what is too much after %s", (code, reason) => {
    const { output, reader, dropped } = createOutput();
    Object.assign(reader, { room: 0, code });
    const line = `${"x".repeat(1023)}\n`;

    const keptCount = LOG_BUFFER_BYTES_MAX / line.length;
    for (let i = 0; i < keptCount; i++) output.write(line);
    expect(dropped).toEqual([]);
    output.write(line);
    output.write("short\n");
    expect(dropped).toEqual([reason, reason]);

    reader.room = Number.POSITIVE_INFINITY;
    vi.advanceTimersByTime(1_000);
    output.write("next\n");

    expect(reader.text).toBe(`${line.repeat(keptCount)}(2 missing)\nnext\n`);
  });

  test("flushes what waits when the process ends, and gives up when its reader has gone", () => {
    vi.useRealTimers();
    const { output, reader } = createOutput();
    reader.room = 0;
    output.write("last words\n");

    output.flush(0);
    expect(reader.text).toBe("");
    reader.room = 100;
    output.flush(0);
    expect(reader.text).toBe("last words\n");

    Object.assign(reader, { room: 0, code: "EPIPE" });
    output.write("nobody hears\n");
    output.flush(Number.POSITIVE_INFINITY);
  });
});

import { expect, test, vi } from "vitest";
import { type GuardedStream, UnwrittenData } from "#http2/unwritten-data";
import { stub } from "../../stub.ts";

const [DATA, HEADERS] = [0, 1];
const frame = (type: number, id: number, text: string) =>
  Buffer.from([0, 0, text.length, type, 0, 0, 0, 0, id, ...Buffer.from(text)]);

test.each(["", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"])(
  "after the preface %j, only the DATA of held streams leaves the output",
  (text) => {
    const unwritten = new UnwrittenData();
    const streams = [1, 3, 5].map((id) => ({
      id,
      holdIfGuarded: () => id !== 3,
      takeBack: vi.fn(),
    }));
    for (const index of [0, 1, 2, 0]) unwritten.add(stub<GuardedStream>(streams[index] ?? {}));
    const kept = [Buffer.from(text), frame(HEADERS, 1, "head"), frame(DATA, 3, "free")];
    const output = [...kept, frame(DATA, 1, "a"), frame(DATA, 5, "c"), frame(DATA, 1, "b")];

    expect(unwritten.withoutHeld(output)).toEqual([Buffer.concat(kept)]);

    expect(streams.map(({ takeBack }) => String(takeBack.mock.calls))).toEqual(["ab", "", "c"]);
    expect(unwritten.withoutHeld(output)).toBe(output);
  },
);

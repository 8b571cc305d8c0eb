// A value that is refused halfway must leave nothing behind: the next message is somebody else's.
import { describe, expect, test } from "vitest";
import { AssertionError } from "#base/assert";
import {
  type Codec,
  decode,
  encode,
  encodeTagged,
  encodeToSharedChunk,
  field,
  message,
  optional,
  preservingMessage,
  preservingVariant,
  string,
  uint,
  union,
} from "#base/wire-codec";

interface Note {
  readonly text: string;
  readonly timeMs: number;
}

const note: Codec<Note> = message<Note>({ text: field(1, string), timeMs: field(2, uint) });
const whole: Note = { text: "mine", timeMs: 7 };
const refused: Note = { text: "somebody else's", timeMs: 2 ** 53 };
const WHOLE_BYTES = Buffer.from("88808000" + "0a046d696e65" + "1007", "hex");

describe("a value that cannot be encoded", () => {
  test.each([
    ["encode", (value: Note) => encode(note, value)],
    ["encodeToSharedChunk", (value: Note) => encodeToSharedChunk(note, value)],
    ["encodeTagged", (value: Note) => encodeTagged(0, note, value).subarray(1)],
  ])("leaves nothing to what %s makes next", (_name, encodeNote) => {
    for (let i = 0; i < 3; i++) {
      expect(() => encodeNote(refused)).toThrow(AssertionError);
      expect(Buffer.from(encodeNote(whole))).toEqual(WHOLE_BYTES);
    }
    expect(decode(note, encodeNote(whole))).toEqual(whole);
  });
});

describe("a message that lasts", () => {
  type Shape = { readonly kind: "round"; readonly size: number; readonly colour?: string };
  interface Box {
    readonly name: string;
    readonly shape: Shape;
    readonly weight?: number | undefined;
  }
  const older = preservingMessage<Omit<Box, "weight">>({
    name: field(1, string),
    shape: field(
      2,
      union<Shape>({ round: preservingVariant(1, { size: field(1, uint) } as never) }),
    ),
  });
  const newer = preservingMessage<Box>({
    name: field(1, string),
    shape: field(
      2,
      union<Shape>({
        round: preservingVariant(1, { size: field(1, uint), colour: optional(9, string) } as never),
      }),
    ),
    weight: optional(3, uint),
  });
  const box: Box = { name: "a", shape: { kind: "round", size: 1, colour: "red" }, weight: 7 };

  test("keeps what only a newer build knows when an older one changes it", () => {
    const read = decode(older, encode(newer, box));
    const changed = encode(older, { ...read, name: "b", shape: { ...read.shape, size: 2 } });

    expect(decode(newer, changed)).toEqual({
      name: "b",
      shape: { kind: "round", size: 2, colour: "red" },
      weight: 7,
    });
  });

  test("is the same as ever without such fields", () => {
    const plain = { name: "a", shape: { kind: "round", size: 1 } } as const;
    expect(Reflect.ownKeys(decode(older, encode(older, plain)))).toEqual(["name", "shape"]);
  });
});

test("a copy of a codec does not compile it again for each value", () => {
  const codec = message<Note>({ text: field(1, string), timeMs: field(2, uint) });
  const copy = { ...codec };
  decode(copy, encode(copy, whole));
  const compiled = { ...codec };

  expect(decode(copy, encode(copy, whole))).toEqual(whole);

  expect(codec).toEqual(compiled);
});

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { jsonToProtobufValue, protobufValueToJson } from "#api/ingress/grpc/json-value";
import { WireFormatError } from "#base/byte-reader";

const encode = (value: unknown) => jsonToProtobufValue(Buffer.from(JSON.stringify(value)));

describe("a value", () => {
  test("has the bytes that other readers of protobuf expect", () => {
    expect(Buffer.from(encode("a")).toString("hex")).toBe("1a0161");
    expect(Buffer.from(encode(true)).toString("hex")).toBe("2001");
    expect(Buffer.from(encode(1)).toString("hex")).toBe("11000000000000f03f");
    expect(Buffer.from(encode(null)).toString("hex")).toBe("0800");
  });

  test("is the same JSON after a way there and back", async () => {
    await fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 8 }), (value) => {
        expect(JSON.parse(protobufValueToJson(encode(value)))).toEqual(
          JSON.parse(JSON.stringify(value)),
        );
      }),
    );
  });

  test("keeps names that objects have by themselves", () => {
    const json = '{"__proto__":{"constructor":[1]}}';
    expect(protobufValueToJson(jsonToProtobufValue(Buffer.from(json)))).toBe(json);
  });

  test("of nothing is null, and a message with nothing in it no text", () => {
    expect(protobufValueToJson(jsonToProtobufValue(Buffer.alloc(0)))).toBe("null");
    expect(protobufValueToJson(Buffer.alloc(0))).toBe("");
  });

  test.each([
    ["a number without a form in JSON", Buffer.from("11000000000000f07f", "hex")],
    ["a string that is cut off", Buffer.from("1a0561", "hex")],
    ["a string that is not UTF-8", Buffer.from("1a01ff", "hex")],
  ])("with %s is refused", (_what, message) => {
    expect(() => protobufValueToJson(message)).toThrow(WireFormatError);
  });

  test("that is nested too deeply is refused, both ways", () => {
    const deep = `${"[".repeat(200)}${"]".repeat(200)}`;
    expect(() => jsonToProtobufValue(Buffer.from(deep))).toThrow("nested deeper than 100 levels");
    let message: Buffer = Buffer.alloc(0);
    for (let level = 0; level < 200; level++) message = nest(message);
    expect(() => protobufValueToJson(message)).toThrow("nested deeper than 100 levels");
  });
});

/** A list with one value. */
function nest(value: Buffer): Buffer {
  const item = Buffer.concat([Buffer.from([0x0a]), lengthOf(value), value]);
  return Buffer.concat([Buffer.from([0x32]), lengthOf(item), item]);
}

function lengthOf({ length }: Buffer): Buffer {
  return Buffer.from([(length & 0x7f) | 0x80, length >>> 7]);
}

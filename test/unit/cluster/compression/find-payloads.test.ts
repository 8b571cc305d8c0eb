import protobuf from "protobufjs";
import { expect, test } from "vitest";
import { findPayloads } from "../../../../cluster/compression/find-payloads.ts";

const PAYLOAD = Buffer.alloc(8_192, "w");
/** The tag and the length of these fields take three bytes. */
const field = (bytes: Uint8Array) => new protobuf.Writer().uint32(0x12).bytes(bytes).finish();
const nested = (length: number) => Array.from({ length }).reduce<Uint8Array>(field, PAYLOAD);
const behind = (hex: string) => Buffer.concat([Buffer.from(hex, "hex"), nested(1)]);

test.each([
  ["text", PAYLOAD, "0-8192"],
  ["a field of 8 KiB", nested(1), "3-8195"],
  ["a smaller field", field(PAYLOAD.subarray(1)), "0-8194"],
  ["two fields", Buffer.concat([nested(1), nested(2)]), "3-8195 8201-16393"],
  ["a row with its length", nested(2).subarray(1), "5-8197"],
  ["a field that is cut off", nested(1).subarray(0, -1), "0-8194"],
  ["a field behind a number of 10 bytes", behind(`08${"80".repeat(9)}01`), "14-8206"],
  ["a field behind a number of 11 bytes", behind(`08${"80".repeat(10)}01`), "0-8207"],
  ["a field behind another wire type", behind("0d00"), "0-8197"],
  ["1,024 fields", behind("0801".repeat(1_023)), "2049-10241"],
  ["1,025 fields", behind("0801".repeat(1_024)), "0-10243"],
  ["12 levels", nested(12), "36-8228"],
  ["13 levels", nested(13), "36-8231"],
])("the payloads of %s are the innermost large fields, or else all bytes", (_, bytes, ranges) => {
  expect(
    findPayloads(bytes)
      .map((range) => range.join("-"))
      .join(" "),
  ).toBe(ranges);
});

import { expect, test } from "vitest";
import { toBase64, toEditableInput } from "#console/model/input";

const encode = (text: string) => new TextEncoder().encode(text);

test("JSON can be changed, however many digits or kilobytes it has", () => {
  const long = JSON.stringify({ text: "ä".repeat(200_000) });
  for (const text of ["", "12345678901234567890", '{"a": 1}', long]) {
    expect(toEditableInput(encode(text))).toEqual({ text });
  }
});

test.each([
  ["bytes that are no text", Uint8Array.of(0, 255, 254, 128)],
  ["text that is no JSON", encode("hello")],
  ["what no field can hold", encode(`"${"a".repeat(1_000_000)}"`)],
])("%s are sent again as they are", (_, bytes) => {
  expect(toEditableInput(bytes)).toEqual({ bytes });
  expect(Buffer.from(toBase64(bytes), "base64").equals(bytes)).toBe(true);
});

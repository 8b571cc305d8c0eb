import { expect, test } from "vitest";
import { decodeText } from "#base/decode-text";

const TEXT = 'name = "Zürich €"\n';

function utf16(text: string, isBigEndian = false): Uint8Array {
  const bytes = Buffer.from(text, "utf16le");
  return isBigEndian ? bytes.swap16() : bytes;
}

test.each<[string, Uint8Array, string | undefined]>([
  ["UTF-8", Buffer.from(TEXT), undefined],
  ["UTF-8 with a mark", Buffer.from(`\uFEFF${TEXT}`), undefined],
  ["UTF-16 with a mark, as PowerShell writes it", utf16(`\uFEFF${TEXT}`), undefined],
  ["UTF-16 the other way round", utf16(`\uFEFF${TEXT}`, true), undefined],
  ["UTF-16 without a mark", utf16(TEXT), undefined],
  ["UTF-16 the other way round, without a mark", utf16(TEXT, true), undefined],
  ["declared Windows-1252", Buffer.from('name = "Z\xfcrich \x80"\n', "latin1"), "ISO-8859-1"],
  ["UTF-8 with a mark, declared as something else", Buffer.from(`\uFEFF${TEXT}`), "utf-16"],
])("%s is read", (_name, bytes, declared) => {
  expect(decodeText(bytes, declared)).toBe(TEXT);
});

test("an empty text is empty", () => {
  expect(decodeText(new Uint8Array())).toBe("");
});

test.each<[string, Uint8Array, string | undefined, string]>([
  [
    "an undeclared code page",
    Buffer.from('a = 1\r\nname = "Z\xfcrich"', "latin1"),
    undefined,
    'line 2 is not UTF-8: byte 0xFC after "name = "Z" would be "ü" in Windows-1252',
  ],
  [
    "a cut character after whole ones",
    Buffer.concat([Buffer.from("ü€😀"), Buffer.from("€").subarray(0, 2)]),
    undefined,
    'line 1 is not UTF-8: byte 0xE2 after "ü€😀"',
  ],
  [
    "a cut replacement character after a whole one",
    Buffer.concat([Buffer.from("a\uFFFD"), Uint8Array.of(0xef, 0xbf, 0x61)]),
    undefined,
    'byte 0xEF after "a\uFFFD"',
  ],
  ["half a character of UTF-16", utf16("\uFEFFab").subarray(0, 5), undefined, "not valid UTF-16LE"],
  ["UTF-32", Uint8Array.of(0xff, 0xfe, 0, 0, 0x61, 0, 0, 0), undefined, "save it as UTF-8"],
  ["an unknown encoding", Buffer.from("a"), "ebcdic", "its encoding 'ebcdic' is not known here"],
])("%s is refused", (_name, bytes, declared, message) => {
  expect(() => decodeText(bytes, declared)).toThrow(message);
});

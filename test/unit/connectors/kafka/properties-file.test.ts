import { expect, test } from "vitest";
import { formatProperties, parseProperties } from "#cli/admin/properties-file";

test("a file may have comments, colons, spaces, continued lines and any line ends", () => {
  const text =
    "# a\r\n! b\r\n\r\n bootstrap.servers = a:1,\\\r\n   b:2 \rsasl.password: x=#y\\z\nq='a b'";

  expect(parseProperties(text, "f")).toEqual({
    "bootstrap.servers": "a:1,b:2",
    "sasl.password": "x=#y\\z",
    q: "a b",
  });
});

test("what is printed for the editor is read back", () => {
  const properties = {
    "ssl.ca.pem": "A\nB\n",
    "ssl.key.location": "C:\\new\\",
    empty: "",
    q: '"x"',
  };

  expect(parseProperties(formatProperties(properties), "f")).toEqual(properties);
});

test.each([
  ["a=1\nhunter2", "Line 2 of f is not key=value; begin a comment with #"],
  ["a=1\na=1\na=hunter2", "Line 3 of f gives a a second value; remove one of them"],
])("%j is refused without quoting it", (text, message) => {
  expect(() => parseProperties(text, "f")).toThrow(expect.objectContaining({ message }));
});

test("the escapes that Java writes count in any file, and other backslashes stay with a note", () => {
  const notes: string[] = [];
  const text = String.raw`a=\ p\#w\!\:\u00e9\uD83D\uDE00\\u0041${"\n"}b=C:\users\files`;

  const properties = parseProperties(text, "f", (note) => notes.push(note));

  expect(properties).toEqual({ a: String.raw` p#w!:é😀\u0041`, b: String.raw`C:\users\files` });
  expect(notes).toEqual([expect.stringMatching(/^Line 2 of f: b keeps a backslash/)]);
});

test("a file that Java has stored keeps its quotes and spaces, and has all escapes", () => {
  const text = '#Tue Mar 02 09:15:00 CET 2027\r\na="x"\r\nb=\\ y \r\nc=\\f\\z\r\n';

  expect(parseProperties(text, "f")).toEqual({ a: '"x"', b: " y ", c: "\fz" });
});

test("spaces around a value survive the editor", () => {
  const properties = { a: " x ", b: "\\ ", c: "\\u0041\\#" };

  expect(parseProperties(formatProperties(properties), "f")).toEqual(properties);
});

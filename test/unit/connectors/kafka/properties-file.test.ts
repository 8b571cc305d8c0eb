import { expect, test } from "vitest";
import { parseProperties, printProperties } from "#cli/admin/properties-file";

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

  expect(parseProperties(printProperties(properties), "f")).toEqual(properties);
});

test.each([
  ["a=1\nhunter2", "Line 2 of f is not key=value; begin a comment with #"],
  ["a=1\na=1\na=hunter2", "Line 3 of f gives a a second value; remove one of them"],
])("%j is refused without quoting it", (text, message) => {
  expect(() => parseProperties(text, "f")).toThrow(expect.objectContaining({ message }));
});

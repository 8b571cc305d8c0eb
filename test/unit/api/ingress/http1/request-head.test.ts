import { expect, test } from "vitest";
import { type HeaderLinesCache, parseRequestHead } from "#api/ingress/http1/request-head";

function parse(head: string, last: HeaderLinesCache = { lines: undefined }) {
  return parseRequestHead(Buffer.from(head), 0, head.length, last);
}

const HEADS = [
  "POST /a HTTP/1.1\r\nauthorization: one\r\ncontent-length: 1",
  "POST /a HTTP/1.1\r\nauthorization: two\r\ncontent-length: 1",
  "POST /a HTTP/1.1\r\nauthorization: one\r\ncontent-length: 12",
  "GET /b HTTP/1.0\r\nauthorization: one\r\ncontent-length: 1",
  "GET /c HTTP/1.1",
];

test.each(HEADS)("a head means the same after any other: %j", (head) => {
  for (const earlier of HEADS) {
    const last = { lines: undefined };
    parse(earlier, last);

    expect(parse(head, last)).toEqual(parse(head));
  }
});

test("header lines that were accepted before are refused where the version forbids them", () => {
  const last = { lines: undefined };
  parse("POST / HTTP/1.1\r\ntransfer-encoding: chunked", last);

  expect(() => parse("POST / HTTP/1.0\r\ntransfer-encoding: chunked", last)).toThrow("HTTP/1.0");
});

test.each([
  [1_000, true],
  [3_000, false],
])("header lines of %i bytes are kept for the next request: %s", (bytes, areKept) => {
  const last = { lines: undefined };
  const head = `GET / HTTP/1.1\r\ncookie: ${"x".repeat(bytes)}`;
  const { headers } = parse(head, last);

  expect(parse(head, last).headers === headers).toBe(areKept);
});

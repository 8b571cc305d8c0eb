import { describe, expect, test } from "vitest";
import { HeaderBlockWriter } from "#http2/header-block-writer";
import { requestHeadDecoder } from "#platform/http2-server/request-head";

const METHOD_POST = 3;
const SCHEME_HTTP = 6;
const PATH = 4;
const STATUS_200 = 8;

/** Encodes a head whose pseudo header fields are valid, and then has more. */
function blockOf(fields: readonly string[], places = [METHOD_POST, SCHEME_HTTP], path = "/a/b") {
  const writer = new HeaderBlockWriter();
  writer.start();
  for (const place of places) writer.writeIndexed(place);
  if (path !== "") writer.writeValue(PATH, path);
  for (let i = 0; i + 1 < fields.length; i += 2) {
    writer.writeField(fields[i] as string, fields[i + 1] as string);
  }
  return Buffer.from(writer.bytes);
}

function decode(block: Buffer) {
  return requestHeadDecoder(1_000).decode(block, 0, block.length);
}

describe("a block", () => {
  test("becomes a request without pseudo headers", () => {
    expect(decode(blockOf(["x-a", "1", "te", "trailers", "content-length", "5"]))).toMatchObject({
      method: "POST",
      target: "/a/b",
      headers: ["x-a", "1", "te", "trailers", "content-length", "5"],
      contentLength: 5,
      fault: undefined,
    });
  });

  test("has values without the spaces around them, and one field for all cookies", () => {
    const fields = ["cookie", "a=1", "x-a", " \t b c ", "cookie", "b=2 ", "content-length", " 5"];

    expect(decode(blockOf(fields))).toMatchObject({
      headers: ["cookie", "a=1; b=2", "x-a", "b c", "content-length", "5"],
      contentLength: 5,
    });
  });

  test("without pseudo headers is one of trailers", () => {
    expect(decode(blockOf(["x-a", "1"], [], ""))).toMatchObject({ method: "", fault: undefined });
  });

  test("is decoded once while the same bytes arrive", () => {
    const decoder = requestHeadDecoder(1_000);
    const block = blockOf(["x-a", "1"]);
    expect(decoder.decode(block, 0, block.length)).toBe(decoder.decode(block, 0, block.length));
  });

  test("above the limit says so", () => {
    expect(decode(blockOf(["x-a", "a".repeat(2_000)]))).toMatchObject({ isTooLarge: true });
  });

  test.each([
    ["no scheme", blockOf([], [METHOD_POST])],
    ["no path", blockOf([], [METHOD_POST, SCHEME_HTTP], "")],
    ["a path with a space", blockOf([], [METHOD_POST, SCHEME_HTTP], "/a b")],
    ["two methods", blockOf([], [METHOD_POST, METHOD_POST, SCHEME_HTTP])],
    ["the status of a response", blockOf([], [STATUS_200, METHOD_POST, SCHEME_HTTP])],
    ["te other than trailers", blockOf(["te", "gzip"])],
    ["a length that is no number", blockOf(["content-length", "5x"])],
    ["two lengths", blockOf(["content-length", "5", "content-length", "6"])],
  ])("with %s is malformed", (_what, block) => {
    expect(decode(block).fault).toBeTypeOf("string");
  });
});

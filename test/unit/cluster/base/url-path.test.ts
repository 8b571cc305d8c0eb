import * as fc from "fast-check";
import { expect, test } from "vitest";
import { isSafePathSegment, PathSegmentError, urlPath } from "#base/url-path";

test.each(["", ".", ".."])("%j is refused", (text) => {
  expect(() => urlPath`/a/${text}/b`).toThrow(PathSegmentError);
});

test("any other text is one segment to a parser of URLs, and comes out as it went in", async () => {
  const unit = fc.constantFrom(".", "/", "\\", "%2e", "%2F", "?", "#", ";", " ", "\t", "é", "😀");
  await fc.assert(
    fc.property(fc.string({ unit }).filter(isSafePathSegment), (text) => {
      const { pathname } = new URL(urlPath`/a/${text}/b`, "http://node");

      expect(pathname.split("/").map(decodeURIComponent)).toEqual(["", "a", text, "b"]);
    }),
  );
});

test("half of a surrogate pair is replaced", () => {
  expect(urlPath`/${"\ud83d"}`).toBe("/%EF%BF%BD");
});

import { expect, test } from "vitest";
import { PendingUploadResets } from "#platform/http2-server/unwanted-uploads";

test("an upload is reset a while after its response, unless the client has ended it", () => {
  const uploads = new PendingUploadResets();
  uploads.add(1, 0);
  uploads.add(3, 0);
  uploads.add(5, 400);
  uploads.delete(3);

  expect(uploads.take(0, 10)).toEqual([]);
  expect(uploads.take(600, 10)).toEqual([1]);
  expect(uploads.take(1_000, 10)).toEqual([5]);
});

test("with too many of them, the oldest are reset at once", () => {
  const uploads = new PendingUploadResets();
  for (const streamId of [1, 3, 5]) uploads.add(streamId, 0);

  expect(uploads.take(0, 2)).toEqual([1]);
});

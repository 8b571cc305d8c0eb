import { expect, test } from "vitest";
import { RequestLimit } from "#runtime/invoker/transport/request-limit";

test.each([
  [8, 11, 8],
  [11, 11, 10],
  [2, 11, 5],
  [0, 1, 1],
])("a peer that has answered %i of %i requests gets %i, for good", (answered, taken, max) => {
  const limit = new RequestLimit();
  expect(limit.isHypercorn).toBe(false);

  limit.noteAbandoned({ answered, taken });
  limit.noteAbandoned({ answered: 50, taken: 60 });
  limit.noteServer("hypercorn-h2");

  expect(limit.requestsMax).toBe(max);
});

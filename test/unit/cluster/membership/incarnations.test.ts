import { expect, test } from "vitest";

import { DuplicateNodeDetector } from "../../../../cluster/membership/incarnations.ts";

const greeting = { nodeId: 3, generation: 5, advertisedAddress: "http://a:5122" };

test("a process may connect again, and so may the next start, wherever it is", () => {
  const incarnations = new DuplicateNodeDetector();

  const answers = [
    greeting,
    greeting,
    { ...greeting, generation: 6, advertisedAddress: "http://b:5122" },
    { ...greeting, nodeId: 4, advertisedAddress: "http://c:5122" },
  ].map((each) => incarnations.refusalOf(each));

  expect(answers).toEqual([undefined, undefined, undefined, undefined]);
});

test("a second process with a copy of the data directory is sent away, and told why", () => {
  const incarnations = new DuplicateNodeDetector();
  incarnations.refusalOf(greeting);

  const refusal = incarnations.refusalOf({ ...greeting, advertisedAddress: "http://b:5122" });

  expect(refusal).toMatchObject({
    code: "STALE_GENERATION",
    message: expect.stringContaining("http://b:5122 has a copy of its data directory"),
  });
  expect(incarnations.refusalOf(greeting)).toBeUndefined();
});

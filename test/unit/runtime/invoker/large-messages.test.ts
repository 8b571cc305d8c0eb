/** Large messages of several deployments, for which there is not room at once. */

import { expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { FakeNode } from "./fake-node.ts";
import { END, output } from "./messages.ts";

const MEBIBYTE = 1024 * 1024;
/** After the times in which a handler has to suspend, and then to end. */
const STALLED_MS = 3_600_000;

test("a large message is read on when there is room for it, and small ones meanwhile", () => {
  // A sixth of it is for large messages: one and a half.
  const node = new FakeNode({ limits: { memoryBytesMax: 18 * MEBIBYTE } });
  const large = output("x".repeat(2 * MEBIBYTE));
  const halves = [large.slice(0, MEBIBYTE), large.slice(MEBIBYTE)] as const;
  const streams = Array.from({ length: 3 }, () => {
    node.invoke();
    node.stream.head();
    return node.stream;
  });
  const [first, second, third] = streams as [
    typeof node.stream,
    typeof node.stream,
    typeof node.stream,
  ];

  first.send(halves[0]);
  second.send(halves[0]);
  expect([first.isReading, second.isReading]).toEqual([true, false]);
  third.send(output("small"), END);
  expect(node.reports).toHaveLength(1);

  first.send(halves[1], END);
  expect(second.isReading).toBe(true);
  second.send(halves[1], END);

  expect(node.reports).toHaveLength(3);
});

test.each(["its handler has stalled", "its invocation is killed", "its connection is lost"])(
  "a stream that ends within a large message since %s makes room for the next one",
  (reason) => {
    const node = new FakeNode({ limits: { memoryBytesMax: 18 * MEBIBYTE } });
    const half = output("x".repeat(2 * MEBIBYTE)).slice(0, MEBIBYTE);
    const [first, second] = [1, 2].map(() => {
      const id = node.invoke();
      node.stream.head();
      node.stream.send(half);
      return { id, stream: node.stream };
    });
    expect([first?.stream.isReading, second?.stream.isReading]).toEqual([true, false]);

    if (reason === "its handler has stalled") node.pass(STALLED_MS);
    else if (reason === "its invocation is killed") node.invoker.abort(first?.id as InvocationId);
    else first?.stream.fail("CONNECTION_LOST");

    expect(second?.stream.isReading).toBe(true);
  },
);

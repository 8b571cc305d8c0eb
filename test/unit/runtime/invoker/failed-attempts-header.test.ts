import { expect, test } from "vitest";
import { FakeNode, type FakeStream } from "./fake-node.ts";
import { error, run } from "./messages.ts";

const THROWN = error({ code: 500, message: "no", nextRetryDelay: 1_000 });
const answer = (stream: FakeStream, ...messages: readonly Uint8Array[]) => {
  stream.head();
  stream.send(...messages);
  stream.end();
};
const ENDINGS = {
  throws: (stream: FakeStream) => answer(stream, THROWN),
  advances: (stream: FakeStream) => answer(stream, run(1), THROWN),
  refused: (stream: FakeStream) => stream.fail("CONNECT_FAILED"),
  proxy: (stream: FakeStream) => stream.answer(502),
};

test.each<[(keyof typeof ENDINGS)[], string]>([
  [["refused"], "0"],
  [["throws", "throws"], "2"],
  [["throws", "refused", "proxy", "throws"], "2"],
  [["throws", "throws", "advances"], "1"],
])("after the attempts %j, stet-failed-attempts is %s", (endings, count) => {
  const node = new FakeNode();
  const id = node.invoke();

  for (const ending of endings) {
    ENDINGS[ending](node.stream);
    node.invoker.attemptFailureRecorded(id, 1);
    node.pass(1_000);
  }

  expect(node.streams).toHaveLength(endings.length + 1);
  expect(node.stream.request.headers).toContainEqual(["stet-failed-attempts", count]);
});

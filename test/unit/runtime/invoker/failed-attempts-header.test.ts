import { expect, test } from "vitest";
import { adaptEventsToFormat } from "#runtime/partition/leadership/event-format";
import { stub } from "../../stub.ts";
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
  const node = Object.assign(new FakeNode(), { storesOwnFailures: () => true });
  const id = node.invoke();

  for (const ending of endings) {
    ENDINGS[ending](node.stream);
    node.invoker.attemptFailureRecorded(id, 1);
    node.pass(1_000);
  }

  expect(node.streams).toHaveLength(endings.length + 1);
  expect(node.stream.request.headers).toContainEqual(["stet-failed-attempts", count]);
});

test.each([
  [7, undefined],
  [8, 2],
])("format %i stores the count as %s", (format, ownFailures) => {
  const event = { kind: "fail-attempt", retry: { attemptCount: 3, ownFailures: 2 } } as const;

  expect(adaptEventsToFormat([stub(event)], format)).toMatchObject([
    { retry: { attemptCount: 3, ownFailures } },
  ]);
});

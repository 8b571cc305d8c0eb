import { expect, test } from "vitest";
import { adaptEventsToFormat } from "#runtime/partition/leadership/event-format";
import { stub } from "../../stub.ts";
import { FakeNode, SERVICE } from "./fake-node.ts";
import { error } from "./messages.ts";

function eventsAfter(stacktrace: string, message = "gone") {
  const node = new FakeNode();
  node.invoke();
  node.stream.head();
  node.stream.send(error({ code: 500, message, stacktrace }));
  return node.events;
}
const marked = (head: object, input = "") => `stet-job-failure\n${JSON.stringify(head)}\n${input}`;

test.each([
  [404, 404],
  [65_536, 500],
])("a job's failure with the code %i ends it with %i, and without a stack", (given, code) => {
  const metadata = [["row", "7"]];

  expect(eventsAfter(marked({ code: given, metadata }))).toEqual([
    { kind: "fail", failure: { code, message: "gone", metadata } },
  ]);
});

/** Its base64 has a plus, a slash and padding. */
const INPUT = ">>>???größer\nals!";

test.each([
  [INPUT, false],
  [Buffer.from(INPUT).toString("base64"), true],
])("one event ends the job, and has the call of onFailure with %j", (input, isBase64) => {
  const events = eventsAfter(
    marked({ code: 500, metadata: [], onFailure: "mark", isBase64 }, input),
  );

  const target = { service: SERVICE.service, handler: "mark" };
  expect(events).toMatchObject([
    { kind: "fail", onFailure: { target, payload: new TextEncoder().encode(INPUT) } },
  ]);
});

test.each([
  "stet-job-failure\n{}",
  "stet-job-failure\nnull\n",
  marked({ code: "500", metadata: [] }),
  marked({ code: 500, metadata: [["row", 7]] }),
  marked({ code: 500, metadata: [], onFailure: 7 }),
  marked({ code: 500, metadata: [], onFailure: "mark", isBase64: true }, "no base64"),
])("the unreadable failure %j pauses the job", (text) => {
  expect(eventsAfter(text)).toMatchObject([{ kind: "pause" }]);
});

test("a job whose onFailure is missing is paused, and not retried", () => {
  const node = new FakeNode();
  node.invoke();
  node.schema.resolveHandler = () => undefined;
  node.stream.head();

  const stacktrace = marked({ code: 500, metadata: [], onFailure: "mark" });
  node.stream.send(error({ code: 500, message: "gone", stacktrace }));

  const message = expect.stringMatching(/onFailure cannot start.*gone/);
  expect(node.events).toMatchObject([{ kind: "pause", cause: { failure: { message } } }]);
});

test.each(["refund", "markOther"])("an error cannot start %s, which is not its job's", (name) => {
  const events = eventsAfter(marked({ code: 500, metadata: [], onFailure: name }));

  const message = expect.stringContaining("it is not the onFailure of this job");
  expect(events).toMatchObject([{ kind: "pause", cause: { failure: { message } } }]);
});

test("a user's text with the mark is an ordinary error", () => {
  const text = marked({ code: 500, metadata: [] });

  expect(eventsAfter(`Error: ${text}`, text)).toMatchObject([{ kind: "fail-attempt" }]);
});

test.each([
  [7, undefined],
  [8, {}],
])("format %i stores the call as %j", (format, onFailure) => {
  const events = adaptEventsToFormat([stub({ kind: "fail", onFailure: {} })], format);

  expect(events).toEqual([{ kind: "fail", onFailure, notesCancel: true }]);
});

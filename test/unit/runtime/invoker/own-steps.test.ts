/** Suspensions on steps that only the handler itself can finish. */
import { describe, expect, test } from "vitest";
import { COMMAND_TYPES, encodeCompletion, NOTIFICATION_TYPES } from "#core/model/index";
import { CombinatorType, type Fields, restate } from "#fixtures/restate-protocol";
import { entryOf, FakeNode } from "./fake-node.ts";
import { proposal, run, suspension } from "./messages.ts";
import { failureOf } from "./observations.ts";

const { FirstCompleted, AllCompleted } = {
  FirstCompleted: CombinatorType.FIRST_COMPLETED,
  AllCompleted: CombinatorType.ALL_COMPLETED,
};
const STEP = { waitingCompletions: [1] };
const OTHER = { waitingSignals: [17] };

/** Suspends as SDKs do: on a future, or on the signal of a cancellation. */
function suspendOn(node: FakeNode, awaited: Fields): void {
  const awaitingOn = {
    combinatorType: FirstCompleted,
    waitingSignals: [1],
    nestedFutures: [awaited],
  };
  node.stream.send(suspension({ awaitingOn }));
}

function nodeWithStep(): FakeNode {
  const node = new FakeNode();
  node.invoke();
  node.stream.head();
  node.stream.send(run(1, "charge"));
  return node;
}

test("a suspension on nothing but an unfinished step is a failure that names it", () => {
  const node = nodeWithStep();

  suspendOn(node, STEP);

  expect(failureOf(node)).toMatchObject({
    documentedCode: "RT0012",
    message: expect.stringContaining("a step that it has announced and not finished"),
    relatedCommandIndex: 1,
    relatedCommandName: "charge",
    relatedCommandType: "Run",
  });
});

test("the same of a step that an earlier attempt has announced", () => {
  const node = new FakeNode();
  const body = restate.RunCommandMessage.encode({ resultCompletionId: 1, name: "old" }).finish();
  const input = entryOf(COMMAND_TYPES.input, new Uint8Array(0), 1);
  node.invoke(undefined, { entries: [input, entryOf(COMMAND_TYPES.run, body, 1)] });
  node.stream.head();

  suspendOn(node, STEP);

  expect(failureOf(node)).toMatchObject({ relatedCommandName: "old", relatedCommandIndex: 1 });
});

test("a step that is finished can be waited for", () => {
  const finished = nodeWithStep();
  finished.stream.send(proposal(1));
  suspendOn(finished, STEP);
  expect(finished.events.at(-1)?.kind).toBe("suspend");

  const replayed = new FakeNode();
  const { run: type } = NOTIFICATION_TYPES;
  const body = restate.RunCommandMessage.encode({ resultCompletionId: 1 }).finish();
  replayed.invoke(undefined, {
    entries: [
      entryOf(COMMAND_TYPES.input, new Uint8Array(0), 1),
      entryOf(COMMAND_TYPES.run, body, 1),
      entryOf(type, encodeCompletion(type, 1, { kind: "void" }), 1),
    ],
  });
  replayed.stream.head();
  suspendOn(replayed, STEP);
  expect(replayed.events.at(-1)?.kind).toBe("suspend");
});

describe("with something that others can bring, the step is left out", () => {
  const both = { ...STEP, ...OTHER };
  const all = (future: Fields) => ({ ...future, combinatorType: AllCompleted });
  const first = (future: Fields) => ({
    ...future,
    combinatorType: FirstCompleted,
  });

  test.each<[string, Fields, unknown]>([
    ["step or signal", first(both), { signals: [17], completions: [], nested: [] }],
    ["step and signal", all(both), { signals: [17], completions: [], nested: [] }],
    [
      "(step or completion) and signal",
      all({ ...OTHER, nestedFutures: [first({ waitingCompletions: [1, 2] })] }),
      { signals: [17], completions: [], nested: [] },
    ],
    [
      "(step and completion) or signal",
      first({ ...OTHER, nestedFutures: [all({ waitingCompletions: [1, 2] })] }),
      { signals: [17], nested: [{ completions: [2] }] },
    ],
  ])("%s", (_name, awaited, expected) => {
    const node = nodeWithStep();

    suspendOn(node, awaited);

    expect(node.events.at(-1)).toMatchObject({
      kind: "suspend",
      future: { signals: [1], nested: [expected] },
    });
  });
});

test("what does not await a step is left as it is", () => {
  const node = nodeWithStep();

  suspendOn(node, OTHER);

  expect(node.events.at(-1)).toMatchObject({
    kind: "suspend",
    future: { combinator: "first-completed", signals: [1], nested: [{ signals: [17] }] },
  });
});

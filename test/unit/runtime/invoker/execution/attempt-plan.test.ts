import { expect, test, vi } from "vitest";
import { COMMAND_TYPES, NOTIFICATION_TYPES } from "#core/model/index";
import { attemptContextOf } from "#runtime/invoker/execution/attempt-plan";
import type { AttemptInput } from "#runtime/invoker/index";
import { stub } from "../../../stub.ts";
import { DEPLOYMENT, entryOf, FakeNode } from "../fake-node.ts";
import { call, sleep } from "../messages.ts";
import { ID, type Some } from "../parts.ts";

const [CALL, RESULT] = [{ type: COMMAND_TYPES.call }, { type: NOTIFICATION_TYPES.call }];

test.each<[Some<AttemptInput>, object]>([
  [{ entries: [CALL, CALL, RESULT, CALL, CALL] }, { openCalls: 3 }],
  [{ long: {} }, { openCalls: undefined }],
  [{ pinnedDeploymentId: DEPLOYMENT, pinnedOrder: "2" }, { isPinned: true }],
  [{ pinnedDeploymentId: DEPLOYMENT }, { isPinned: false }],
  [{ pinnedOrder: "2" }, { isPinned: false }],
])("with the order 2, the input %j begins an attempt with %j", (input, expected) => {
  const plan = { deployment: {}, options: {}, libraryOrder: "2" };

  const context = attemptContextOf(
    ID,
    stub({ entries: [], ...input }),
    stub(plan),
    stub({ limits: {} }),
  );

  expect(context).toMatchObject(expected);
});

test("a call may run in its caller's partition only while no other is open", () => {
  const bucketsBeside = vi.fn();
  const node = new FakeNode({ partitions: { localBuckets: () => undefined, bucketsBeside } });
  const id = node.invoke();
  const next = call({ serviceName: "Svc", handlerName: "h" });
  node.stream.head();
  node.stream.send(sleep(1), next, next);
  expect(bucketsBeside.mock.calls).toEqual([["Svc", id]]);

  for (const index of [5, 6])
    node.invoker.notify(id, 1, index, entryOf(RESULT.type, Uint8Array.of(8, 2), 0));
  node.stream.send(next);

  expect(bucketsBeside).toHaveBeenCalledTimes(2);
});

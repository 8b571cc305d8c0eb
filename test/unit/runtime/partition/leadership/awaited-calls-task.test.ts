import { expect, test } from "vitest";
import type { PartitionRequest } from "#runtime/partition/index";
import { AwaitedCallsTask } from "#runtime/partition/leadership/tasks/awaited-calls-task";
import { stub } from "../../../stub.ts";

const ATTACH = { kind: "attach-invocation", invocationId: "a" };
const CALL = { kind: "append-invocation", mode: "call", request: { id: "a" } };

test.each([
  [ATTACH, 1, true],
  [CALL, 1, true],
  [CALL, 0, false],
  [{ ...CALL, mode: "send" }, 1, false],
  [{ ...ATTACH, kind: "get-invocation-output" }, 1, false],
  [{ ...ATTACH, isRestricted: true }, 1, false],
  [{ ...CALL, isRestricted: true }, 1, false],
])("the request %j beside %i apps is watched: %s", (request, size, expected) => {
  let isWatched = false;
  const after = () => {
    isWatched = true;
  };
  const services = {
    schema: () => ({ appBounds: { size } }),
    clock: { monotonicMs: () => 0 },
    scheduler: { after },
  };

  new AwaitedCallsTask(stub({ services })).watch(
    stub<PartitionRequest>(request),
    new Promise(() => {}),
  );

  expect(isWatched).toBe(expected);
});

import { queryObjects } from "node:v8";
import { expect, test } from "vitest";
import { Secret } from "#base/secret";
import {
  AttemptRequestBuilder,
  type AttemptRequestInfo,
} from "#runtime/invoker/execution/deployment-call";
import { stub } from "../../../stub.ts";
import { DEPLOYMENT, FakeSchema, SERVICE } from "../fake-node.ts";
import { ID, type Some } from "../parts.ts";

const HEARTBEAT = "stet-heartbeat: for dp_1a";
const KEEP_ALIVE = "stet-keep-alive: 1";
const START = "stet-attempt-start: 17";

test.each<[Some<AttemptRequestInfo>, string[]]>([
  [{ number: 1, lostCount: 0 }, [HEARTBEAT, KEEP_ALIVE, START]],
  [
    { number: 2, failedCount: 0, lostCount: 1 },
    [
      HEARTBEAT,
      KEEP_ALIVE,
      START,
      "stet-attempt: 2",
      "stet-failed-attempts: 0",
      "stet-lost-attempts: 1",
    ],
  ],
  [{ number: 2 }, [HEARTBEAT, KEEP_ALIVE, START, "stet-attempt: 2"]],
  [{ number: 2, deployment: { isBuiltIn: true } }, []],
  [
    { deployment: { additionalHeaders: [["stet-heartbeat", new Secret("own")]] } },
    ["stet-heartbeat: own", KEEP_ALIVE, START],
  ],
  [{ deployment: { lambda: {} } }, [HEARTBEAT, START]],
  [
    { refusedPermits: { names: ["inv_a.12"], failure: { message: "é", metadata: [["a", "b"]] } } },
    [
      HEARTBEAT,
      KEEP_ALIVE,
      START,
      'stet-refused-permits: {"permits":[12],"message":"\\u00e9","metadata":{"a":"b"}}',
    ],
  ],
])("an attempt with %j has the headers %j", (info, expected) => {
  const builder = new AttemptRequestBuilder({
    clusterName: "c",
    heartbeatTokenOf: (id) => `for ${id}`,
  });
  const deployment = { ...new FakeSchema().deployment(DEPLOYMENT), ...info.deployment };

  const { staticHeaders = [], headers } = builder.requestOf(
    stub({ version: 7, invocationId: ID, target: SERVICE, nowMs: 17, ...info, deployment }),
  );

  const lines = [...staticHeaders, ...headers].map((header) => header.join(": "));
  expect(lines.filter((line) => line.startsWith("stet-"))).toEqual(expected);
});

test("the builder does not keep a deployment that the registry has dropped", () => {
  class Dropped {}
  const builder = new AttemptRequestBuilder({ clusterName: "c" });
  const call = (base: object): void => {
    const deployment = Object.assign(base, new FakeSchema().deployment(DEPLOYMENT));
    builder.requestOf(stub({ version: 7, invocationId: ID, target: SERVICE, deployment }));
  };

  call(new Dropped());

  expect(queryObjects(Dropped, { format: "count" })).toBe(0);
  // This use keeps the builder alive during the count.
  call({});
});

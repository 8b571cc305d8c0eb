// Method: an invoker with a hand-driven clock and transport, whose new deployment has the share.
import { expect, test } from "vitest";
import {
  type AttemptEvent,
  COMMAND_TYPES,
  failureOf,
  type InvocationId,
  type ReleaseSide,
} from "#core/model/index";
import { command } from "#fixtures/partition-commands";
import type { AttemptInput, InvokerOptions } from "#runtime/invoker/index";
import { adaptEventsToFormat } from "#runtime/partition/leadership/event-format";
import { ReleaseCallCounter } from "#runtime/releases/trial-counts";
import { judgeRelease } from "#runtime/releases/verdict";
import { DEFAULT_RELEASE_POLICY, type Release, releaseNameOf } from "#runtime/schema/release";
import { DEPLOYMENT, entryOf, FakeNode, OTHER_DEPLOYMENT, SERVICE } from "../invoker/fake-node.ts";
import { call, END, error, suspension } from "../invoker/messages.ts";
import { answer } from "../invoker/outage.ts";

function open(percent = 100, options: Partial<InvokerOptions> = {}) {
  const trials = new ReleaseCallCounter({ nowMs: () => node.nowMs, monotonicMs: () => node.nowMs });
  const node: FakeNode = new FakeNode({ trials, ...options });
  node.schema.addDeployment({ id: OTHER_DEPLOYMENT });
  node.schema.latest = OTHER_DEPLOYMENT;
  const release = {
    ...{ deploymentId: DEPLOYMENT, services: ["Svc", "Obj"], history: [{ atMs: 0, percent }] },
    policy: { ...DEFAULT_RELEASE_POLICY, callsMin: 1 },
  } as unknown as Release;
  Object.assign(node.schema, { splitOf: () => ({ release, oldId: OTHER_DEPLOYMENT }) });
  const cohorts = () => trials.cohortsOf(releaseNameOf(release));
  const figures = () => judgeRelease(release, cohorts(), node.nowMs).figures[0]?.new;
  const deploymentOf = (id: InvocationId) => node.invoker.status(id)?.lastAttemptDeploymentId;
  return { node, release, cohorts, figures, deploymentOf };
}

function from(side: ReleaseSide): Partial<AttemptInput> {
  return {
    invokedBy: { kind: "service", invocationId: "inv_1" as InvocationId, target: SERVICE, side },
  };
}

test("the wait for a connection is no part of the duration of a call", () => {
  const { node, figures } = open();

  node.invoke();
  node.nowMs += 40;
  node.stream.request.onDequeued?.();
  node.nowMs += 30;
  answer(node.stream);

  expect(figures()).toMatchObject({ succeeded: 1, typical_ms: 30 });
});

test("a call that suspends has not succeeded", () => {
  const { node, figures } = open();

  node.invoke();
  node.stream.head();
  node.stream.send(suspension({ awaitingOn: { waitingSignals: [17] } }));

  expect(figures()).toMatchObject({ calls: 1, failed: 0, succeeded: 0 });
});

test("a call counts by the error that it has recorded under another leader", () => {
  const { node, figures } = open();
  const failed = command({
    kind: "output",
    result: { kind: "failure", failure: failureOf(500, "") },
  });
  const { body } = failed as AttemptEvent & { kind: "command" };
  const entries = [
    entryOf(COMMAND_TYPES.input, new Uint8Array(), 0),
    entryOf(COMMAND_TYPES.output, body, 0),
  ];

  node.invoke(SERVICE, { entries });
  node.stream.head();
  node.stream.send(END);

  expect(figures()).toMatchObject({ calls: 1, terminal: 1, succeeded: 0 });
});

test("a batch whose result is no list has ended with an error", () => {
  const { node, figures } = open();

  node.invoke(SERVICE, { group: { mode: "batch", parts: [1, 1] } });
  answer(node.stream);

  expect(figures()).toMatchObject({ calls: 1, terminal: 1, succeeded: 0 });
});

test("a call that its retry policy kills has ended with an error", () => {
  const { node, figures } = open();
  const { options } = node.schema;
  const retryPolicy = { ...options.retryPolicy, maxAttempts: 1, onMaxAttempts: "kill" } as const;
  node.schema.options = { ...options, retryPolicy };

  node.invoke();
  node.stream.head();
  node.stream.send(error({ code: 500, message: "no" }));

  expect(figures()).toMatchObject({ calls: 1, failed: 1, terminal: 1 });
});

test("no step passes on the counts of a node of 0.4.0", () => {
  const { node, release, cohorts } = open();
  node.invoke();
  answer(node.stream);

  const [own, earlier] = [cohorts(), cohorts().map(({ progress: _, ...cohort }) => cohort)];

  expect([own, earlier].map((each) => judgeRelease(release, each, node.nowMs))).toMatchObject([
    { decision: { to: "promoted" } },
    { waitsFor: expect.stringContaining("upgrade of all nodes") },
  ]);
});

test.for([
  ["a plain service", { serviceName: "Svc" }, 6, { isNew: true, draw: { step: 0 } }],
  ["an object", { serviceName: "Obj", key: "k" }, 6, undefined],
  ["a plain service before the upgrade is finished", { serviceName: "Svc" }, 5, undefined],
] as const)("the side that is recorded for a call of %s", ([, target, format, side]) => {
  const { node } = open();

  node.invoke();
  node.stream.head();
  node.stream.send(
    call({ ...target, handlerName: "h", invocationIdNotificationIdx: 1, resultCompletionId: 2 }),
  );

  const calls = adaptEventsToFormat(node.events, format).flatMap((event) =>
    event.kind === "command" && event.command.kind === "call" ? event.command.call : [],
  );
  expect(calls.map((each) => each.side)).toMatchObject([side]);
});

test("a side holds whatever the share is, and only for its own release", () => {
  const { node, release, deploymentOf } = open(0);

  const ids = [releaseNameOf(release), `${DEPLOYMENT}@-1`].map((name) =>
    node.invoke(SERVICE, from({ release: name, isNew: true })),
  );

  expect(ids.map(deploymentOf)).toEqual([DEPLOYMENT, OTHER_DEPLOYMENT]);
});

test.for([
  ["has not reached this node yet stays on its side", true, DEPLOYMENT],
  ["was rolled back goes to the old deployment", false, OTHER_DEPLOYMENT],
] as const)("a call whose release %s", async ([, isRunning, expected]) => {
  const refreshSchema = async () => isRunning && Object.assign(node.schema, { splitOf });
  const { node, release, deploymentOf }: ReturnType<typeof open> = open(0, { refreshSchema });
  const splitOf = () => ({ release, oldId: OTHER_DEPLOYMENT });
  Object.assign(node.schema, { splitOf: undefined });

  const id = node.invoke(SERVICE, from({ release: releaseNameOf(release), isNew: true }));

  await expect.poll(() => deploymentOf(id)).toBe(expected);
});

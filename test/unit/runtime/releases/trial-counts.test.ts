// Method: an invoker with a hand-driven transport, and counts with a hand-driven clock.
import { expect, test } from "vitest";
import { figuresOf } from "#runtime/releases/tally";
import { TrialCounts } from "#runtime/releases/trial-counts";
import { DEFAULT_POLICY, type Release, releaseNameOf } from "#runtime/schema/release";
import { DEPLOYMENT, FakeNode, OTHER_DEPLOYMENT } from "../invoker/fake-node.ts";
import { answer } from "../invoker/outage.ts";

test("the wait for a connection is no part of the duration of a call", () => {
  let nowMs = 60_000;
  const trials = new TrialCounts({ nowMs: () => nowMs, monotonicMs: () => nowMs });
  const node = new FakeNode({ trials });
  const history = [{ atMs: 0, percent: 100 }];
  const release = {
    deploymentId: DEPLOYMENT,
    history,
    policy: DEFAULT_POLICY,
  } as unknown as Release;
  Object.assign(node.schema, { splitOf: () => ({ release, oldId: OTHER_DEPLOYMENT }) });

  node.invoke();
  nowMs += 40;
  node.stream.request.onDequeued?.();
  nowMs += 30;
  answer(node.stream);

  const figures = trials
    .cohortsOf(releaseNameOf(release))
    .map(({ whole }) => figuresOf(whole, true));
  expect(figures).toMatchObject([{ succeeded: 1, typical_ms: 30 }]);
});

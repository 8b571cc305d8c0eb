// Method: time is virtual, and the timeouts are the defaults.
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { CANCEL_SIGNAL, NOTIFICATION_TYPES } from "#core/model/index";
import { SignsOfLife } from "#runtime/invoker/index";
import { DEPLOYMENT, entryOf, FakeNode, OTHER_DEPLOYMENT } from "./fake-node.ts";
import { run } from "./messages.ts";

const MINUTE_MS = 60_000;
const GRACE_MS = 5_000;
const CANCEL = Uint8Array.of(0x10, CANCEL_SIGNAL, 0x22, 0);

function atStep(protocolMode: "bidi-stream" | "request-response" = "bidi-stream") {
  const node = new FakeNode();
  node.schema.addDeployment({ protocolMode });
  const random = { nextBytes: randomBytes, nextBelow: () => 0 };
  const signs = new SignsOfLife({ random, clock: node.clock }, (id) => node.invoker.streamOf(id));
  const invocationId = node.invoke();
  node.stream.head();
  node.stream.send(run(1));
  const beat = (attempt = 1, deployment = DEPLOYMENT) =>
    signs.take({ invocationId, attempt, token: signs.tokenOf(deployment) });
  const append = (draftAgeMs: number) => signs.take({ invocationId, draftAgeMs });
  const failures = () => node.events.filter(({ kind }) => kind === "fail-attempt").length;
  const cancel = () =>
    node.invoker.notify(
      invocationId,
      1,
      10,
      entryOf(NOTIFICATION_TYPES.signal, CANCEL, node.nowMs),
    );
  return { node, invocationId, beat, append, failures, cancel };
}

test.each([1, 10 * MINUTE_MS, 11 * MINUTE_MS + 1])(
  "a step times out eleven minutes after its last sign of life, which came after %i ms",
  (pauseMs) => {
    const { node, beat, failures } = atStep();
    for (let count = 0; count < 3; count++) {
      node.pass(pauseMs);
      expect(beat()).toBe("running");
    }

    node.pass(11 * MINUTE_MS + GRACE_MS - 1);
    expect(failures()).toBe(0);
    node.pass(1);

    expect([failures(), beat()]).toEqual([1, "ended"]);
  },
);

test("neither a replaced attempt nor another deployment keeps an attempt alive", () => {
  const { node, invocationId, beat, append, failures } = atStep();
  node.pass(MINUTE_MS);
  node.stream.fail("CONNECTION_LOST");
  node.invoker.attemptFailureRecorded(invocationId, 1);
  node.pass(10_000);
  expect([node.streams.length, beat(2), append(0)]).toEqual([2, "running", "running"]);

  for (let minutes = 1; minutes <= 12; minutes++) {
    const answers = [beat(1), beat(2, OTHER_DEPLOYMENT), append(minutes * MINUTE_MS)];
    expect(answers).toEqual(["ended", "ended", undefined]);
    node.pass(MINUTE_MS);
  }

  expect(failures()).toBe(2);
});

test.each([
  ["bidi-stream", "running"],
  ["request-response", "cancelled"],
] as const)("after a cancellation, a step over %s is told: %s", (mode, state) => {
  const { beat, append, cancel } = atStep(mode);

  cancel();

  expect([beat(), append(0)]).toEqual([state, state]);
});

test("a node answers only for its own tokens, and for drafts of its attempt", () => {
  const { node, invocationId, append } = atStep();
  const sources = { random: { nextBytes: randomBytes, nextBelow: () => 0 }, clock: node.clock };
  const [own, other] = [
    new SignsOfLife(sources, (id) => node.invoker.streamOf(id)),
    new SignsOfLife(sources, () => undefined),
  ];
  const tokens = [other.tokenOf(DEPLOYMENT), "short", `${own.tokenOf(DEPLOYMENT)}x`];
  node.pass(10_000);

  expect(tokens.map((token) => own.take({ invocationId, attempt: 1, token }))).toEqual([
    undefined,
    undefined,
    "ended",
  ]);
  expect([append(10_009), append(10_011), other.take({ invocationId, draftAgeMs: 0 })]).toEqual([
    "running",
    undefined,
    undefined,
  ]);
});

test("a draft may be as old as its attempt", () => {
  expect(atStep().append(0)).toBe("running");
});

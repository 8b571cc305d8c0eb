// An outage changes its form, or concerns only a few calls of a range. Time is virtual.
import { expect, test } from "vitest";
import { TransportError } from "#runtime/invoker/transport/transport";
import { BackedUpBank } from "./nodes/backed-up-bank.ts";
import type { Handler } from "./nodes/sim-attempt.ts";
import type { Receiver } from "./nodes/sim-deployment.ts";

const [MINUTE, HOUR] = [60_000, 3_600_000];
const POLICIES = {
  usual: { InitialInterval: 500, MaxInterval: MINUTE, MaxAttempts: 70 },
  twice: { InitialInterval: HOUR, MaxInterval: HOUR, MaxAttempts: 2, OnMaxAttempts: "KILL" },
};

async function start(policy: keyof typeof POLICIES, handler: Handler) {
  const options = Object.entries(POLICIES[policy]).map(([name, it]) => [`retryPolicy${name}`, it]);
  const handlers = [{ name: "charge", ...Object.fromEntries(options) }];
  const bank = await BackedUpBank.start({
    ...{ seed: 1, machines: 1, services: [{ name: "Pay", ty: "SERVICE", handlers }] },
    handlers: new Map([["Pay/charge", handler]]),
    settings: { partitionCount: 2, digestIntervalMs: 0, concurrentAttemptsMax: 1_000 },
  });
  const send = async (count: number, json = "") => {
    const request = { port: "ingress", method: "POST", path: "/Pay/charge/send", json } as const;
    for (let sent = 0; sent < count; sent++)
      await bank.world.settle(bank.caller().request(request));
  };
  return { world: bank.world, deployment: bank.deployment, send };
}

/** Stands in for the deployment, and fails each request after a time. */
function failing(afterMs: number, fail: (on: Parameters<Receiver["open"]>[2]) => void): Receiver {
  const none = () => undefined;
  const stream = { bufferedBytes: 0, write: () => true, end: none };
  return {
    path: "/invoke/Pay/charge",
    open(process, _, handlers) {
      const timer = process.after(afterMs, () => fail(handlers));
      return { ...stream, reset: () => timer.cancel(), pauseReading: none, resumeReading: none };
    },
  };
}

const FORMS = {
  "times out": failing(10_000, (on) =>
    on.onError(new TransportError("CONNECT_TIMEOUT", "timed out", { retrySafe: true })),
  ),
  "answers 502": failing(2, (on) => {
    on.onHead(502, new Map());
    on.onEnd();
  }),
};

test.each(Object.entries(FORMS))(
  "no probe is a last attempt if a host then %s",
  async (_, form) => {
    let ends = 0;
    const { world, deployment, send } = await start("twice", async () => void ends++);
    deployment.faults.isDown = true;
    await send(200);
    await world.runFor(10_000);

    deployment.receiver = form;
    await world.runFor(30_000);
    [deployment.receiver, deployment.faults.isDown] = [undefined, false];
    await world.runFor(80 * MINUTE);

    expect(ends).toBe(200);
  },
);

test("the probes behind a proxy do not use up the attempts of a few pinned calls", async () => {
  let ends = 0;
  const { world, deployment, send } = await start("usual", async (attempt, input) => {
    if (input === "pinned") await attempt.await(await attempt.sleep(30_000));
    ends++;
  });
  await send(5, "pinned");
  await world.runFor(5_000);
  deployment.receiver = FORMS["answers 502"];
  await send(110);
  await world.runFor(8 * MINUTE);

  deployment.receiver = undefined;
  await world.runFor(2 * MINUTE);

  expect(ends).toBe(115);
});

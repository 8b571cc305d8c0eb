import { expect, test } from "vitest";
import { ConnectionsByAddress } from "../../../../cluster/transport/address-link.ts";
import type { NodeCallOptions } from "../../../../cluster/transport/node-calls.ts";
import { countLeftTimers } from "../fakes.ts";
import { ADDRESS, fakeLink } from "./fake-link.ts";

function start() {
  const link = fakeLink();
  const links = new ConnectionsByAddress(link.environment);
  /** No call gets an answer. This resolves with the virtual time and the text of its error. */
  const call = (options: NodeCallOptions = {}, address = ADDRESS) =>
    links
      .call({ address, service: "s" }, new Uint8Array(0), options)
      .catch((error: Error) => `${link.world.nowMs}: ${error.message}`);
  return { ...link, call, close: () => links.close(() => new Error("closed")) };
}

test("a timeout applies to each step of the dial, and then to the call", async () => {
  const { world, call, dialAfter } = start();
  const failed = call({ timeoutMs: 500 });

  await (await dialAfter(400)).connect();
  const dial = await dialAfter(400);
  dial.greet();

  expect(await world.settle(failed)).toMatch(/^2900: /);
  expect(dial.write).toHaveBeenCalled();
});

test("a dial outlasts its caller, and stays open for 5 s and 16 round trips", async () => {
  const { world, call, dialAfter } = start();

  expect(await world.settle(call({ timeoutMs: 100 }))).toMatch(/^100: .* no connection in 100 ms/);
  (await dialAfter(0)).greet();

  expect((await dialAfter(6_599)).ended).toEqual([]);
  expect((await dialAfter(1)).ended).toEqual(["stream", "client"]);
});

test("a call that is aborted during the dial does not count as timed out", async () => {
  const { world, call } = start();
  const signal = AbortSignal.abort(new Error("aborted"));

  expect(await world.settle(call({ timeoutMs: 100, signal }))).toMatch(
    /^0: .*given up by its caller/,
  );
});

test.each([
  [63, 2_000],
  [64, 1_000],
])("after %i other addresses, the second dial of one gets %i ms", async (count, ms) => {
  const { world, call, close } = start();
  expect(await world.settle(call())).toContain("no TCP connection within 1000 ms");

  for (let port = 1; port <= count; port++) void call({}, `n3.invalid:${port}`);
  close();

  expect(await world.settle(call())).toContain(`no TCP connection within ${ms} ms`);
});

test.each(["loading", "dialing", "open"])(
  "closing a link that is %s fails its call, and leaves no timer",
  async (state) => {
    const { world, call, close, dials, dialAfter } = start();
    const failed = call();
    if (state !== "loading") await dialAfter(0);
    if (state === "open") dials[0]?.greet();
    if (state === "open") await world.runFor(0);

    close();

    expect(await world.settle(failed)).toBe("0: closed");
    expect([await countLeftTimers(world), dials.length]).toEqual([0, state === "loading" ? 0 : 1]);
  },
);

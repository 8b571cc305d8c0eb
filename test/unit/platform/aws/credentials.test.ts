import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { CredentialCache, CredentialsError } from "#platform/aws/index";
import { FakeClock, SILENT_LOGGER } from "../../../integration/admin/admin-harness.ts";

const MINUTE_MS = 60_000;

/** A source whose keys are numbered, and last for an hour. */
function setUp() {
  const clock = new FakeClock();
  const source = { asked: 0, isDown: false };
  const issue = () => {
    source.asked++;
    if (source.isDown) return Promise.reject(new CredentialsError("STS is down", true));
    const keys = { accessKeyId: `key${source.asked}`, secretAccessKey: "s", sessionToken: "t" };
    return Promise.resolve({ ...keys, expiresAtMs: clock.nowMs() + 60 * MINUTE_MS });
  };
  const cache = new CredentialCache(issue, { clock, logger: SILENT_LOGGER });
  const keyAfter = async (minutes: number) => {
    await turn();
    clock.timeMs += minutes * MINUTE_MS;
    return await cache.get().then(({ accessKeyId }) => accessKeyId, String);
  };
  return { source, cache, keyAfter };
}

test("callers at the same time share one question", async () => {
  const { source, cache } = setUp();

  await Promise.all([cache.get(), cache.get(), cache.get()]);

  expect(source.asked).toBe(1);
});

test("keys are renewed before their end, and no caller waits for that", async () => {
  const { keyAfter } = setUp();

  const keys = [await keyAfter(0), await keyAfter(54), await keyAfter(2), await keyAfter(0)];

  expect(keys).toEqual(["key1", "key1", "key1", "key2"]);
});

test("keys that have expired during a quiet time are not used", async () => {
  const { keyAfter } = setUp();

  expect([await keyAfter(0), await keyAfter(59.9)]).toEqual(["key1", "key2"]);
});

test("a failed renewal leaves the old keys until their end, and is not repeated at once", async () => {
  const { source, keyAfter } = setUp();
  await keyAfter(0);
  source.isDown = true;

  const keys = [await keyAfter(56), await keyAfter(0.1), await keyAfter(4), await keyAfter(0)];
  source.isDown = false;

  const failure = "CredentialsError: STS is down";
  expect([...keys, await keyAfter(0.1)]).toEqual(["key1", "key1", failure, failure, "key4"]);
});

import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { unlessAborted } from "#async/unless-aborted";

test("an abort ends the wait with its reason", async () => {
  const controller = new AbortController();
  const waiting = unlessAborted(new Promise(() => undefined), controller.signal);

  controller.abort("gone");

  await expect(waiting).rejects.toBe("gone");
});

test("a signal that is already aborted ends the wait, whatever becomes of the work", async () => {
  const signal = AbortSignal.abort("gone");

  await expect(unlessAborted(Promise.resolve(1), signal)).rejects.toBe("gone");
  await expect(unlessAborted(Promise.reject("broken"), signal)).rejects.toBe("gone");
});

test("work that settles first passes its outcome on, and leaves no listener", async () => {
  const { signal } = new AbortController();

  expect(await unlessAborted(Promise.resolve(1), signal)).toBe(1);
  await expect(unlessAborted(Promise.reject("broken"), signal)).rejects.toBe("broken");
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

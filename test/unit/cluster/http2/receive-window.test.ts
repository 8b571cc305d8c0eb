import { describe, expect, test } from "vitest";
import { nextReceiveWindowBytes, ReceiveWindow } from "#http2/receive-window";

const KIBIBYTE = 1024;
const MEBIBYTE = 1024 * KIBIBYTE;
const NEAR = { heardAtMs: 1000, roundTripMs: 0.2 };

/** Receives frames of 16 KiB until the peer has to wait; returns the bytes. */
function receiveAll(window: ReceiveWindow, heldShare: number): number {
  for (let bytes = 0; bytes < 100 * MEBIBYTE; bytes += 16 * KIBIBYTE) {
    if (!window.receive(16 * KIBIBYTE)) return bytes;
    window.hold(16 * KIBIBYTE * heldShare);
    window.takeCredit(NEAR);
  }
  return Number.POSITIVE_INFINITY;
}

describe("a receive window", () => {
  test("returns half of itself at a time", () => {
    const window = new ReceiveWindow(MEBIBYTE, 0);
    window.receive(400 * KIBIBYTE);
    const early = window.takeCredit(NEAR);

    window.receive(112 * KIBIBYTE);

    expect([early, window.takeCredit(NEAR)]).toEqual([0, 512 * KIBIBYTE]);
  });

  test("never ends while everything is read", () => {
    expect(receiveAll(new ReceiveWindow(MEBIBYTE, 0), 0)).toBe(Number.POSITIVE_INFINITY);
  });

  test("lends four more to streams that are not read, and no fifth", () => {
    expect(receiveAll(new ReceiveWindow(MEBIBYTE, 0), 1)).toBe(5 * MEBIBYTE);
  });

  test("is returned when the streams are read after all", () => {
    const window = new ReceiveWindow(MEBIBYTE, 0);
    const bytes = receiveAll(window, 1);

    window.hold(-bytes);

    expect(window.takeCredit(NEAR)).toBeGreaterThanOrEqual(MEBIBYTE);
  });
});

test.each([
  ["used up within a round trip doubles", 30, 40, 10, 2],
  ["used up more slowly stays", 50, 40, 10, 1],
  ["stays on a near path, however fast it is", 0, 1, 10, 1],
  ["grows no further than allowed", 30, 40, 1.5, 1.5],
  ["that is larger from the start stays", 30, 40, 0.5, 1],
])("half a window that is %s", (_, elapsedMs, roundTripMs, max, grown) => {
  const bytes = nextReceiveWindowBytes(MEBIBYTE, {
    elapsedMs,
    roundTripMs,
    bytesMax: max * MEBIBYTE,
  });

  expect(bytes).toBe(grown * MEBIBYTE);
});

test("once more than a window is unread, the streams share two windows", () => {
  const window = new ReceiveWindow(MEBIBYTE, 0);

  window.hold(MEBIBYTE);
  expect(window.safeStreamWindowBytes(3)).toBeUndefined();
  window.hold(1);
  expect(window.safeStreamWindowBytes(3)).toBe(699_051);
});

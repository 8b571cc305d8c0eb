// The short form of `make ordinary`: what a server has to live with. Needs the built server.
import { describe, expect, test } from "vitest";
import { findScenarios, play } from "../../faults/ordinary/play.ts";

/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 120_000;

const quick = (await findScenarios()).filter(({ isQuick }) => isQuick);

describe("an ordinary day", () => {
  test.each(quick)("$name: $says", { timeout: TIMEOUT_MS }, async (scenario) => {
    const { checks } = await play(scenario, { target: "stet", isShort: true });

    expect(checks.filter(({ isHeld }) => !isHeld)).toEqual([]);
  });
});

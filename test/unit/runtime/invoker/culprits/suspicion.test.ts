// These tests show what a trial records, and which evidence is too weak to blame a call.
import { expect, test } from "vitest";
import type { Suspicion } from "#core/model/index";
import {
  drawTrial,
  type Incident,
  type LostAttempt,
  weighLoss,
} from "#runtime/invoker/culprits/suspicion";
import { stub } from "../../../stub.ts";

type Given = Partial<LostAttempt & Incident & Suspicion["series"] & Pick<Suspicion, "losses">>;

function suspectWith({
  losses = 3,
  trials = 0,
  crashes = trials,
  minMs = 1_000,
  maxMs = 1_000,
  spanMs = 1,
}: Given): Suspicion {
  const series = { trials, crashes, minMs, maxMs, spanMs };
  return {
    losses,
    series,
    isMute: false,
    lostAtMs: 5_000,
    lifetimeMs: 1_000,
    trialAtMs: 10_000,
    windowEndMs: 32_600,
  };
}

const STRONG = { losses: 3, trials: 2, spanMs: 25_600 };

test.each<[Given, Partial<Suspicion["series"]>]>([
  [{}, { trials: 1, crashes: 1, minMs: 1_000, maxMs: 1_000, spanMs: 25_600 }],
  [
    { losses: 2, isCrash: false },
    { crashes: 0, spanMs: 8_000 },
  ],
  [{ calmMs: 4_500 }, { spanMs: 2_000 }],
  [{ startAtMs: 9_991 }, { minMs: 1_000, spanMs: 25_600 }],
  [{ startAtMs: 9_990 }, { minMs: 0, spanMs: 2_000 }],
  [{ startAtMs: 11_499 }, { minMs: 1_000 }],
  [{ startAtMs: 11_500 }, { minMs: 0, spanMs: 25_600 }],
  [
    { startAtMs: 32_600, watchedMs: 2_000 },
    { trials: 1, spanMs: 1_000 },
  ],
  [{ startAtMs: 32_600, watchedMs: 0 }, { trials: 0 }],
  [
    { trials: 1, spanMs: 6_400, lifetimeMs: 1_200 },
    { trials: 2, crashes: 2, maxMs: 1_200, spanMs: 12_800 },
  ],
  [{ losses: 1 }, { trials: 0 }],
  [{ ...STRONG, losses: 8, lifetimeMs: 699 }, { trials: 2 }],
  [{ ...STRONG, losses: 7, lifetimeMs: 699 }, { trials: 3 }],
  [{ ...STRONG, losses: 8, lifetimeMs: 700 }, { trials: 3 }],
  [{ ...STRONG, losses: 8, lifetimeMs: 699, minMs: 700 }, { trials: 3 }],
  [{ losses: 8, lifetimeMs: 699 }, { trials: 1 }],
  [{ ...STRONG, crashes: 0 }, { crashes: 1 }],
  [{ ...STRONG, losses: 9, trials: 8, crashes: 1 }, { crashes: 2 }],
  [{ ...STRONG, watchedMs: 1_999 }, { trials: 3 }],
  [{ ...STRONG, count: 8_193 }, { trials: 3 }],
  [{ ...STRONG, losses: 11 }, { trials: 3 }],
])("a trial with %j blames nobody, and records %j", (given, series) => {
  const lost = { startAtMs: 10_000, lostAtMs: 11_000, lifetimeMs: 1_000, isMute: false, ...given };
  const incident = {
    count: 1,
    oldestMs: 0,
    watchedMs: 4_000,
    calmMs: 4_501,
    isCrash: true,
    ...given,
  };

  expect(weighLoss(suspectWith(given), lost, incident)).toMatchObject({
    finding: "suspected",
    suspicion: { series },
  });
});

test.each([
  [7, 1_600, 30_000],
  [8, 1_599, 30_000],
  [8, 1_600, 180_000],
])(
  "after %i losses and two trials in spans of %i ms, the window has %i ms",
  (losses, spanMs, windowMs) => {
    const drawn = drawTrial(
      suspectWith({ losses, trials: 2, spanMs }),
      0,
      stub({ nextBelow: () => 0 }),
    );

    expect(drawn.windowEndMs).toBe(windowMs);
  },
);

import { beforeEach, describe, expect, test } from "vitest";

import {
  type FounderCandidate,
  FounderElection,
  type ProvisioningMode,
  readIntroduction,
} from "../../../../cluster/membership/founder-choice.ts";

let nowMs = 0;
const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };

beforeEach(() => {
  nowMs = 1_000;
});

function candidate(
  nodeName: string,
  provisioning: ProvisioningMode = "when-chosen",
): FounderCandidate {
  return { nodeName, directoryId: `of ${nodeName}`, address: `${nodeName}:5122`, provisioning };
}

function choiceOf(self: FounderCandidate): FounderElection {
  return new FounderElection({ clock, silenceMs: 60_000, self: () => self });
}

describe("the consent of a node", () => {
  test("belongs to the first that asks, until that one takes its request back", () => {
    const choice = choiceOf(candidate("z", "never"));
    const [b, a] = [candidate("b"), candidate("a")];

    expect(choice.answer({ candidate: b, isFounding: true }).founder).toEqual(b);
    expect(choice.answer({ candidate: a, isFounding: true }).founder).toEqual(b);
    nowMs += 3_600_000;
    expect(choice.answer({ candidate: a, isFounding: true }).founder).toEqual(b);
    choice.answer({ candidate: b, isFounding: false });
    expect(choice.answer({ candidate: a, isFounding: true }).founder).toEqual(a);
  });

  test("is not given to one that comes behind it, nor while it asks itself", () => {
    const choice = choiceOf(candidate("b"));

    expect(choice.answer({ candidate: candidate("c"), isFounding: true }).founder).toBeUndefined();
    expect(choice.claim()).toBe(true);
    expect(choice.answer({ candidate: candidate("a"), isFounding: true }).founder?.nodeName).toBe(
      "b",
    );
  });

  test("goes over to one that is told to create the cluster, when the other is silent", () => {
    const choice = choiceOf(candidate("z", "never"));
    const told = candidate("x", "on-request");
    choice.answer({ candidate: candidate("a"), isFounding: true });

    expect(choice.answer({ candidate: told, isFounding: true }).founder?.nodeName).toBe("a");
    nowMs += 5_000;
    expect(choice.answer({ candidate: told, isFounding: true }).founder).toEqual(told);
  });
});

test("the first by name creates the cluster, after those that are told to", () => {
  const choice = choiceOf(candidate("b"));

  choice.learn({ others: [{ candidate: candidate("0", "never"), agoMs: 0 }] });
  expect(choice.rival()).toBeUndefined();
  choice.learn({ others: [{ candidate: candidate("a"), agoMs: 59_000 }] });
  expect(choice.rival()?.nodeName).toBe("a");
  choice.learn({ candidate: candidate("x", "at-once") });
  expect(choice.rival()?.nodeName).toBe("x");
  nowMs += 60_000;
  expect(choice.rival()).toBeUndefined();
});

test("an introduction without a name is refused", () => {
  const whole = { candidate: candidate("a"), isFounding: false };

  expect(readIntroduction(whole)).toEqual(whole);
  for (const broken of [
    { candidate: null },
    { candidate: {} },
    { candidate: { ...candidate("a"), nodeName: 7 } },
  ]) {
    expect(() => readIntroduction(broken)).toThrow("says who it is");
  }
});

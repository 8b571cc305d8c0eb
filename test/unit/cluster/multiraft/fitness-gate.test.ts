// Method: asks the gate about single messages, under made-up times.
import { expect, test } from "vitest";
import { createMessage } from "#raft";
import { FitnessGate } from "../../../../cluster/multiraft/fitness-gate.ts";

const ELECTION_MS = 1_000;

test("a stalled node takes heartbeats, but nothing that needs a write", () => {
  const gate = new FitnessGate({ unfitness: undefined, isStalled: true }, ELECTION_MS);

  expect(gate.admits(createMessage("heartbeat", 1))).toBe(true);
  expect(gate.admits(createMessage("append", 1))).toBe(false);
  expect(gate.admits(createMessage("pre-vote", 1))).toBe(false);
});

test("an unfit node campaigns only after four election timeouts without a leader", () => {
  const gate = new FitnessGate({ unfitness: {}, isStalled: false }, ELECTION_MS);

  const allowed = [0, 2_000, 4_000, 60_000].map((nowMs) => gate.mayCampaign(1, nowMs));

  expect(allowed).toEqual([false, false, true, false]);
});

test.each([undefined, { unfitness: undefined, isStalled: false }])(
  "a node with the fitness %j appends and campaigns",
  (fitness) => {
    const gate = new FitnessGate(fitness, ELECTION_MS);

    expect([gate.admits(createMessage("append", 1)), gate.mayCampaign(1, 0)]).toEqual([true, true]);
  },
);

test("the campaigns of a group form a series while they are four timeouts apart at most", () => {
  const gate = new FitnessGate({ unfitness: {}, isStalled: false }, ELECTION_MS);

  const allowed = [1, 4_000, 8_000, 12_001].map((nowMs) => gate.mayCampaign(1, nowMs));

  expect([...allowed, gate.mayCampaign(2, 16_001)]).toEqual([false, false, true, false, false]);
});

import { describe, expect, test } from "vitest";

import {
  type MetadataVoterCandidate,
  planMetadataMembers,
} from "../../../../cluster/metadata/plan-voters.ts";

function nodes(
  count: number,
  changes: Record<number, Partial<MetadataVoterCandidate>> = {},
): MetadataVoterCandidate[] {
  return Array.from({ length: count }, (_, i) => ({
    nodeId: i + 1,
    machine: `m${i + 1}`,
    isFirst: true,
    mayVote: true,
    isDrained: false,
    isAlive: true,
    isGone: false,
    ...changes[i + 1],
  }));
}

describe("the metadata group", () => {
  test.each([
    [1, [1]],
    [2, [1]],
    [3, [1, 2, 3]],
    [4, [1, 2, 3]],
    [5, [1, 2, 3, 4, 5]],
    [9, [1, 2, 3, 4, 5]],
  ])("of %i nodes has an odd number of voters, everybody else learns", (count, voters) => {
    const plan = planMetadataMembers(nodes(count), [1]);
    expect(plan.voters).toEqual(voters);
    expect(plan.voters.length + plan.learners.length).toBe(count);
  });

  test("keeps its voters when nodes come, and when one is down for a while", () => {
    const present = [2, 3, 4];
    expect(planMetadataMembers(nodes(4), present).voters).toEqual(present);
    const down = nodes(4, { 3: { isAlive: false } });
    expect(planMetadataMembers(down, present).voters).toEqual(present);
  });

  test("replaces a voter that is gone, if a living node can stand in", () => {
    const gone = nodes(4, { 2: { isAlive: false, isGone: true } });
    expect(planMetadataMembers(gone, [1, 2, 3])).toEqual({ voters: [1, 3, 4], learners: [2] });
    const nobody = nodes(3, { 2: { isAlive: false, isGone: true } });
    expect(planMetadataMembers(nobody, [1, 2, 3]).voters).toEqual([1, 2, 3]);
  });

  test("has one voter on each machine, its first node when that can", () => {
    const two = { machine: "m1", isFirst: false };
    const alone = nodes(3, { 2: two, 3: two });
    expect(planMetadataMembers(alone, [1])).toEqual({ voters: [1], learners: [2, 3] });
    expect(planMetadataMembers(alone, [1, 2, 3])).toEqual({ voters: [1], learners: [2, 3] });
    expect(planMetadataMembers(alone, [2])).toEqual({ voters: [1], learners: [2, 3] });

    const three = (change: Record<number, Partial<MetadataVoterCandidate>>) =>
      nodes(5, { 2: two, 3: two, ...change });
    expect(planMetadataMembers(three({}), [1, 2, 4]).voters).toEqual([1, 4, 5]);
    // A voter that is down for a while stays one; a first node that is down does not become one.
    const isDown = { 1: { isAlive: false } };
    expect(planMetadataMembers(three(isDown), [1, 4, 5]).voters).toEqual([1, 4, 5]);
    expect(planMetadataMembers(three(isDown), [2, 4, 5]).voters).toEqual([2, 4, 5]);
    const isGone = { 1: { isAlive: false, isGone: true } };
    expect(planMetadataMembers(three(isGone), [1, 4, 5]).voters).toEqual([2, 4, 5]);
  });

  test("keeps the machines that vote when others come", () => {
    const second = { 3: { machine: "m2", isFirst: false } };
    expect(planMetadataMembers(nodes(5, second), [3, 4, 5]).voters).toEqual([2, 4, 5]);
  });

  test("asks only nodes that may vote", () => {
    const plan = planMetadataMembers(nodes(5, { 1: { mayVote: false } }), [1, 2, 3]);
    expect(plan).toEqual({ voters: [2, 3, 4], learners: [1, 5] });
  });
});

const DOWN = { isAlive: false };
const REMOVED = { isAlive: false, mayVote: false };

test.each<[Record<number, Partial<MetadataVoterCandidate>>, number[]]>([
  [{ 3: REMOVED, 4: DOWN, 5: DOWN, 6: DOWN }, [1]],
  [{ 2: DOWN, 3: REMOVED }, [1, 2, 4, 5, 6]],
  [{ 3: { mayVote: false }, 6: DOWN }, [1, 2, 4, 5, 6]],
  [{ 4: REMOVED, 6: DOWN }, [1, 2, 3, 5, 6]],
  [{ 3: DOWN, 5: DOWN, 6: DOWN }, [1, 2, 3, 4, 5]],
])("dead learners count, except while a dead voter is removed: %j", (changes, voters) => {
  expect(planMetadataMembers(nodes(6, changes), [1, 2, 3]).voters).toEqual(voters);
});

const DRAINED = { isDrained: true };

test.each<[string, number, Record<number, Partial<MetadataVoterCandidate>>, number[], number[]]>([
  ["one of three still votes", 3, { 1: DRAINED }, [1, 2, 3], [1, 2, 3]],
  ["one of two does not", 2, { 1: DRAINED }, [1], [2]],
  ["two of three do not", 3, { 1: DRAINED, 2: DRAINED }, [1, 2, 3], [3]],
  ["one of four hands over", 4, { 1: DRAINED }, [1, 2, 3], [2, 3, 4]],
  ["two of four keep one vote, of a voter", 4, { 1: DRAINED, 2: DRAINED }, [2, 3, 4], [2, 3, 4]],
  ["three of five", 5, { 1: DRAINED, 2: DRAINED, 3: DRAINED }, [1, 2, 3, 4, 5], [1, 4, 5]],
  [
    "three of five, of which the live one stays",
    5,
    { 1: { ...DRAINED, ...DOWN }, 2: { ...DRAINED, ...DOWN }, 3: DRAINED },
    [1, 2, 3, 4, 5],
    [3, 4, 5],
  ],
  ["three of six", 6, { 1: DRAINED, 2: DRAINED, 3: DRAINED }, [1, 2, 3, 4, 5], [1, 2, 4, 5, 6]],
  [
    "a stopped learner is not awaited",
    6,
    { 1: { ...DRAINED, ...DOWN }, 2: DRAINED, 3: { ...DRAINED, ...DOWN, isGone: true } },
    [2, 3, 4],
    [2, 3, 4, 5, 6],
  ],
  ["a stopped learner gets no vote", 5, { 1: { ...DRAINED, ...DOWN } }, [2, 3, 4], [2, 3, 4]],
  ["all keep voting", 3, { 1: DRAINED, 2: DRAINED, 3: DRAINED }, [1, 2, 3], [1, 2, 3]],
  ["none leaves a dead node alone", 3, { 1: DRAINED, 2: DRAINED, 3: DOWN }, [1, 2, 3], [1, 2, 3]],
  ["none hands over to a dead node", 4, { 1: DRAINED, 4: DOWN }, [1, 2, 3], [1, 2, 3]],
  ["none gets a new vote", 3, { 3: DRAINED }, [2], [2]],
  ["nor when the last voter is drained", 3, { 1: DRAINED, 2: DRAINED, 3: DRAINED }, [1], [1]],
  [
    "a live one gets a vote if no other machine may",
    4,
    { 1: { mayVote: false }, 2: { ...DRAINED, ...DOWN }, 3: DRAINED, 4: DRAINED },
    [1],
    [3],
  ],
])("drained machines: %s", (_, count, changes, present, voters) => {
  expect(planMetadataMembers(nodes(count, changes), present).voters).toEqual(voters);
  expect(planMetadataMembers(nodes(count, changes), voters).voters).toEqual(voters);
});

test("no plan needs the drained machines again, once the others have a live majority", () => {
  const states = [{}, DOWN, { ...DOWN, isGone: true }, DRAINED, { ...DRAINED, ...DOWN }];
  const all = [1, 2, 3, 4, 5, 6];
  for (let number = 0; number < states.length ** all.length; number++) {
    const digits = number.toString(states.length).padStart(all.length, "0");
    const changes = Object.fromEntries(all.map((id) => [id, states[Number(digits[id - 1])] ?? {}]));
    const isSafe = (ids: readonly number[]) =>
      2 * ids.filter((id) => changes[id] === states[0]).length > ids.length;
    for (const present of [[1], [1, 2, 3], [1, 2, 3, 4, 5]].filter(isSafe)) {
      const { voters } = planMetadataMembers(nodes(all.length, changes), present);
      // A change waits until the new voters have caught up.
      const waits = voters.some((id) => !present.includes(id) && "isAlive" in (changes[id] ?? {}));
      if (!waits && !isSafe(voters)) expect.fail(`${digits}: from ${present} to ${voters}`);
    }
  }
});

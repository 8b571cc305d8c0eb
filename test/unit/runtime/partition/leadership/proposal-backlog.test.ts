import { beforeEach, describe, expect, test } from "vitest";
import {
  LARGE_PROPOSAL_BYTES,
  ProposalBacklog,
} from "#runtime/partition/leadership/proposal-backlog";

describe("proposals that wait for room", () => {
  let queue: ProposalBacklog;
  /** How many small and large ones are taken from now on. */
  let room: { small: number; large: number };
  let proposed: string[];
  beforeEach(() => {
    queue = new ProposalBacklog(() => false);
    room = { small: 0, large: 0 };
    proposed = [];
  });

  function push(sender: string, name: string, size: "small" | "large", drop?: () => void): void {
    queue.push({
      sender,
      bytes: size === "large" ? LARGE_PROPOSAL_BYTES + 1 : LARGE_PROPOSAL_BYTES,
      propose: () => {
        if (room[size] === 0) return false;
        room[size]--;
        proposed.push(name);
        return true;
      },
      ...(drop && { drop }),
    });
  }

  test("go in turns, each sender's in its order", () => {
    push("a", "a1", "large");
    push("a", "a2", "large");
    push("b", "b1", "large");
    room.large = 3;

    queue.wake();

    expect(proposed).toEqual(["a1", "b1", "a2"]);
    expect(queue.hasLostWakeUp).toBe(false);
  });

  test("do not hold up small ones of others, but those of their own sender", () => {
    push("a", "a1", "large");
    push("a", "a2", "small");
    push("b", "b1", "small");
    room.small = 2;

    queue.wake();
    expect(proposed).toEqual(["b1"]);
    expect([queue.holds("a"), queue.holds("b")]).toEqual([true, false]);
    room.large = 1;
    queue.wake();

    expect(proposed).toEqual(["b1", "a1", "a2"]);
  });

  test("are dropped when leadership ends", () => {
    const dropped: string[] = [];
    push("a", "a1", "large", () => dropped.push("a1"));
    push("a", "a2", "small");

    queue.clear();
    room = { small: 9, large: 9 };
    queue.wake();

    expect([dropped, proposed]).toEqual([["a1"], []]);
    expect(queue.hasLostWakeUp).toBe(false);
  });
});

import { beforeEach, describe, expect, test, vi } from "vitest";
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

  test.each([
    [false, ["b1", "a1", "a2"]],
    [true, ["b1"]],
  ])("keep their order while one is compressed; leadership ends: %s", async (ends, expected) => {
    const { promise: ready, resolve } = Promise.withResolvers<void>();
    room = { small: 9, large: 9 };
    queue.push({ sender: "a", bytes: 4e6, ready, propose: () => proposed.push("a1") > 0 });
    push("a", "a2", "small");
    push("b", "b1", "large");
    queue.wake();
    expect([proposed, queue.hasLostWakeUp]).toEqual([["b1"], false]);

    if (ends) queue.clear();
    resolve();
    await ready;

    expect(proposed).toEqual(expected);
    push("c", "c1", "small");
    expect([queue.holds("a"), queue.holds("c")]).toEqual([false, true]);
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

test.each([true, false])(
  "a waiting proposal has lost its wake-up unless the log is full (%s)",
  (isFull) => {
    const backlog = new ProposalBacklog(() => isFull);

    backlog.push({ sender: "a", bytes: 1, propose: () => true });

    expect(backlog.hasLostWakeUp).toBe(!isFull);
  },
);

test("a large proposal that the log has refused is not tried again in one wake-up", () => {
  const backlog = new ProposalBacklog(() => true);
  const [refused, bytes] = [vi.fn(() => false), LARGE_PROPOSAL_BYTES + 1];
  for (const size of [bytes, 1]) backlog.push({ sender: "a", bytes: size, propose: () => true });
  backlog.push({ sender: "b", bytes, propose: refused });

  backlog.wake();

  expect([backlog.holds("a"), refused.mock.calls.length]).toEqual([false, 1]);
});

import { describe, expect, test } from "vitest";
import type { RawNode } from "#raft";
import type { GroupMembers } from "../../../../cluster/multiraft/group-members.ts";
import { LeaderLossCampaigner } from "../../../../cluster/multiraft/leader-loss.ts";
import type { Replica } from "../../../../cluster/multiraft/replica.ts";
import type { ReplicaHost } from "../../../../cluster/multiraft/replica-host.ts";

const ELECTION_TICKS = 2;

/** Ticks a core whose other members answer as told; tells what the core has seen. */
function tickOften(role: "leader" | "follower", alive: readonly number[]) {
  const seen = { ticks: 0, active: [] as number[] };
  const node = {
    role,
    leaderId: role === "leader" ? 1 : 2,
    tick: () => seen.ticks++,
    reportActive: (id: number) => seen.active.push(id),
  } as unknown as RawNode;
  const host = { limits: { electionTicks: ELECTION_TICKS } } as unknown as ReplicaHost;
  const members = { peers: [2, 3], isAlive: (id: number) => alive.includes(id) };
  const loss = new LeaderLossCampaigner(host, {} as Replica, members as unknown as GroupMembers);
  for (let i = 0; i < 8 * ELECTION_TICKS; i++) loss.tick(node);
  return seen;
}

describe("ticks of a group", () => {
  test("count a quarter for a follower while the node of its leader answers", () => {
    expect(tickOften("follower", [2]).ticks).toBe(4);
    expect(tickOften("follower", [3]).ticks).toBe(16);
  });

  test("find a leader's followers active whose nodes answer, three quarters of the time", () => {
    const { ticks, active } = tickOften("leader", [3]);

    expect(ticks).toBe(16);
    expect(active).toEqual(Array.from({ length: 12 }, () => 3));
  });
});

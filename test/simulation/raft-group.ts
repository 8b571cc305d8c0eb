/** One group of three under virtual time. Each `startCluster` replaces `cluster` and `world`. */
import { expect } from "vitest";

import { type ConfChangeOperation, EMPTY_BYTES } from "#raft";
import type { Replica } from "../../cluster/multiraft/replica.ts";
import { RaftCluster, type RaftClusterOptions } from "./raft-cluster.ts";
import { SimWorld } from "./sim-world.ts";

export const GROUP = 1;
export const VOTERS = [1, 2, 3];

export let cluster: RaftCluster;
export let world: SimWorld;

export function createCluster(seed: number, options: Partial<RaftClusterOptions> = {}): void {
  world = new SimWorld(seed);
  cluster = new RaftCluster(world, { nodeIds: VOTERS, ...options });
}

export async function startCluster(options: Partial<RaftClusterOptions> = {}): Promise<void> {
  createCluster(7, options);
  cluster.declareGroup(GROUP, VOTERS);
  await cluster.startAll();
  // Until all nodes are connected.
  await world.runFor(500);
}

export function texts(from: number, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `r${from + i}`.padEnd(200, "."));
}

export function textOf(number: number): string {
  return `r${number}`.padEnd(200, ".");
}

/** Proposes in portions, as a product would, and lets each be applied. */
export async function fill(
  from: number,
  count: number,
  nodeIds?: readonly number[],
): Promise<void> {
  for (let at = from; at < from + count; at += 20) {
    await cluster.proposeAll(GROUP, texts(at, Math.min(20, from + count - at)), nodeIds);
  }
}

export async function compactAll(): Promise<void> {
  for (const nodeId of cluster.nodes.keys()) await cluster.compact(GROUP, nodeId);
  await world.runFor(50);
}

export function expectSame(): void {
  for (const nodeId of cluster.nodes.keys()) {
    expect(cluster.machine(GROUP, nodeId).texts).toEqual(cluster.model.texts(GROUP));
  }
}

export async function change(operations: readonly ConfChangeOperation[]): Promise<void> {
  const leader = await cluster.elected(GROUP);
  const before = JSON.stringify(leader.status().confState);
  const request = { version: 2, transition: "auto", operations, context: EMPTY_BYTES } as const;
  expect(leader.proposeConfChange(request)).toBe("accepted");
  await world.runUntil(
    () => {
      const { confState, applied, commit } = (cluster.leader(GROUP) ?? leader).status();
      const isApplied = applied === commit && confState.votersOutgoing.length === 0;
      return isApplied && JSON.stringify(confState) !== before;
    },
    10_000,
    "the change of members",
  );
}

/** The node that leads, and one that does not. */
export function ends(leader: Replica): { readonly led: number; readonly other: number } {
  const led = cluster.nodeOf(leader);
  return { led, other: [...cluster.nodes.keys()].find((id) => id !== led) as number };
}

export type VoteResult = "won" | "lost" | "pending";

/** Voters of a configuration; the outgoing half is empty unless the configuration is joint. */
export interface JointVoters {
  /** Ids of the voters of the new configuration, or of the only one, in ascending order. */
  readonly incoming: readonly number[];
  /** Ids of the voters of the old configuration during joint consensus, in ascending order. */
  readonly outgoing: readonly number[];
}

/** Returns the highest index that a voter has acknowledged, or `undefined` if there is none. */
export type AckedIndexLookup = (id: number) => number | undefined;

/**
 * Returns the highest index that a majority of the voters has acknowledged.
 *
 * Without voters it returns `Infinity`, so that an empty set of outgoing voters does not limit the
 * commit index.
 */
export function majorityCommittedIndex(voters: readonly number[], acked: AckedIndexLookup): number {
  switch (voters.length) {
    case 0:
      return Number.POSITIVE_INFINITY;
    case 1:
      return acked(voters[0] as number) ?? 0;
    case 2:
      return Math.min(acked(voters[0] as number) ?? 0, acked(voters[1] as number) ?? 0);
    case 3:
      return medianOfThree(
        acked(voters[0] as number) ?? 0,
        acked(voters[1] as number) ?? 0,
        acked(voters[2] as number) ?? 0,
      );
    default: {
      const indexes = voters.map((id) => acked(id) ?? 0).sort((left, right) => right - left);
      return indexes[Math.floor(voters.length / 2)] as number;
    }
  }
}

/** Returns the highest index that a majority has in both halves of a joint configuration. */
export function jointCommittedIndex(voters: JointVoters, acked: AckedIndexLookup): number {
  const incoming = majorityCommittedIndex(voters.incoming, acked);
  if (voters.outgoing.length === 0) return incoming;
  return Math.min(incoming, majorityCommittedIndex(voters.outgoing, acked));
}

/** Tallies the votes of one set of voters. An empty set counts as won. */
export function majorityVoteResult(
  voters: readonly number[],
  votes: ReadonlyMap<number, boolean>,
): VoteResult {
  let granted = 0;
  let missing = 0;
  for (const id of voters) {
    const vote = votes.get(id);
    if (vote === undefined) missing += 1;
    else if (vote) granted += 1;
  }
  const needed = voters.length === 0 ? 0 : Math.floor(voters.length / 2) + 1;
  if (granted >= needed) return "won";
  return granted + missing >= needed ? "pending" : "lost";
}

/**
 * Tallies an election in a joint configuration. It is won if both the old and the new voters grant
 * it, and lost if either set refuses.
 */
export function jointVoteResult(
  voters: JointVoters,
  votes: ReadonlyMap<number, boolean>,
): VoteResult {
  const incoming = majorityVoteResult(voters.incoming, votes);
  const outgoing = majorityVoteResult(voters.outgoing, votes);
  if (incoming === outgoing) return incoming;
  return incoming === "lost" || outgoing === "lost" ? "lost" : "pending";
}

function medianOfThree(a: number, b: number, c: number): number {
  return Math.max(Math.min(a, b), Math.min(Math.max(a, b), c));
}

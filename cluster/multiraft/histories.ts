/**
 * The histories of a partition, also called recovery epochs. A partition has one history until an
 * unsafe recovery lets a surviving replica continue alone, losing the entries that only other
 * replicas had. That starts a new history, and the other replicas' data belongs to the former one.
 *
 * Each history has its own range of terms, so a term identifies its history. A later history thus
 * always has higher terms, even if the survivor missed elections among the other replicas.
 */

/**
 * The size of the range of Raft terms that is reserved for each recovery epoch (the time between
 * unsafe recoveries). It exceeds the number of elections that a replica can miss.
 */
const TERMS_PER_HISTORY = 2 ** 20;

/**
 * Returns the recovery epoch (or history) of a Raft term. It is zero at first, and rises with each
 * unsafe recovery.
 */
export function recoveryEpochOfTerm(term: number): number {
  return Math.floor(term / TERMS_PER_HISTORY);
}

/**
 * Returns the term at which a replica continues after an unsafe recovery: the first term of the
 * next recovery epoch.
 */
export function firstTermAfterRecovery(term: number): number {
  return (recoveryEpochOfTerm(term) + 1) * TERMS_PER_HISTORY;
}

/**
 * The histories of a partition. A partition has one history until a survivor continues alone,
 * losing the entries that only other replicas had. That starts a new history, and the other
 * replicas' data belongs to the former one.
 *
 * Each history has its own range of terms, so a term identifies its history. A later history thus
 * always has higher terms, even if the survivor missed elections among the other replicas.
 */

/** This is more than the number of elections that a replica can miss. */
const TERMS_PER_HISTORY = 2 ** 20;

/** Number of the history that a term belongs to, from zero. */
export function historyOf(term: number): number {
  return Math.floor(term / TERMS_PER_HISTORY);
}

/** Returns the first term of the history that follows the given term's history. */
export function termOfNextHistory(term: number): number {
  return (historyOf(term) + 1) * TERMS_PER_HISTORY;
}

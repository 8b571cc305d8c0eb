/** Health reads these maximums also on nodes without a master key, which load no encryption. */

/**
 * The most scopes whose keys can be destroyed. Each adds about 2.1 KB to the document, which has
 * room for them beside the most rotated scopes.
 */
export const DESTROYED_MAX = 5_000;
/** The most scopes with a rotated key. A scope stops counting when its key is destroyed. */
export const ROTATED_SCOPES_MAX = 100_000;

/** The numbers of scopes that count against these maximums. */
export interface KeyCounts {
  readonly destroyed: number;
  readonly rotated: number;
}

/**
 * Numbers and texts that the lists of one message of a deployment may hold; objects count tenfold.
 * Far above what a handler awaits, and some tens of MB at the most.
 */
export const LIST_ITEMS_MAX = 1_000_000;

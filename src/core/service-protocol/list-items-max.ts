/**
 * The most numbers and strings that the lists in one message from a deployment may hold; an object
 * counts as ten. This is far more than a handler awaits, and takes some tens of MB at most.
 */
export const LIST_ITEMS_MAX = 1_000_000;

/**
 * The most list items that one message from a deployment may contain. A number or string counts as
 * one item, and an object as ten. This is far more than a handler awaits, and takes some tens of MB
 * at most.
 */
export const LIST_ITEMS_MAX = 1_000_000;

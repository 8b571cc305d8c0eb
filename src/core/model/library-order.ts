/**
 * The order in which `stet-library` gives a handler its results is part of a journal's format. An
 * SDK cannot look ahead in a replay, so the node stores the order with the invocation's pin, and
 * names it in the input of every attempt.
 */

/** The metadata with which a handler declares its order. Version 0.5.0 warns of `stet` names. */
export const ORDER_METADATA = "library.order";
/** The header of a call's input that names the order. No caller can set it. */
export const ORDER_HEADER = "stet-library-order";

/**
 * The libraries declare this for new calls. It is the order 2 of 0.6.0, but hashes a limit's key
 * that looks like a hash, releases a finished step's permit with its cost, and explains a fan-out's
 * expired item. It also checks durations, and adds remedies to errors that a handler can catch.
 * Calls without an order have that of 0.5.0.
 */
export const ORDER = "3";

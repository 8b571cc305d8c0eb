/**
 * Exports `startNode`, and the real machine's world to start a node in.
 *
 * Load both with one dynamic import of this file. In the bundle, code that two dynamic imports
 * share becomes a separate file, and calls between files cost more.
 */
export { type RunningNode, startNode } from "./node.ts";
export { systemWorld } from "./system-world.ts";

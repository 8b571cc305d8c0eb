/**
 * Exports `startNode`, and `systemWorld`: the real clocks, disks and network for a node.
 *
 * Load both with one dynamic import of this file. In the bundle, code that two dynamic imports
 * share becomes a separate file, and calls between files cost more.
 */
export { type RunningNode, startNode } from "./node.ts";
export { systemWorld } from "./system-world.ts";

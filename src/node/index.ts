/**
 * Exports `startNode`, and `systemWorld`: the real clocks, disks and network for a node.
 *
 * Load both with one dynamic import of this file. With two imports, the bundler would move their
 * shared code into a separate file, and calls between files are slower.
 */
export { type RunningNode, startNode } from "./node.ts";
export { systemWorld } from "./system-world.ts";

/** What pages may use of this package, as `stet/page`. It needs nothing of Node. */

export { applyResets, isReset, type Reset } from "./resets.ts";

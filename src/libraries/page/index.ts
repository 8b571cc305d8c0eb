/** `stet/page`: the library for web pages that show a stream. It does not depend on Node. */

export { applyResets, isReset, type Reset } from "./resets.ts";

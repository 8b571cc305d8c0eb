/** Bounds the cost of parsing a client's JSON, which depends more on values than on bytes. */

/** The maximum nesting depth of a request body. No valid request needs more than a few levels. */
export const JSON_DEPTH_MAX = 128;

/** Returns the bound that a JSON text exceeds, if any, in a scan that allocates nothing. */
export function findJsonExcess(text: string, valuesMax: number): "values" | "depth" | undefined {
  let depth = -1;
  let valueCount = 0;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '"') at = endOfString(text, at);
    else if (character === "]" || character === "}") depth--;
    else if (character === "[" || character === "{" || character === ",") {
      if (++valueCount > valuesMax) return "values";
      if (character !== "," && ++depth > JSON_DEPTH_MAX) return "depth";
    }
  }
  return undefined;
}

function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return at;
}

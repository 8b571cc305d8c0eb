/** Parses JSON from clients, with a bound on the parsing cost. */
import { DEFAULT_REQUEST_BYTES_MAX } from "#base/tool-requests";
import { awaitBodyTimeSlice } from "#platform/listener/body-throttle";
import { bodyTooLargeError } from "./body-size.ts";

/** The maximum nesting depth of a request body. No valid request needs more than a few levels. */
const DEPTH_MAX = 128;

/**
 * Parses JSON, after checking its depth and number of values in a scan that allocates nothing.
 *
 * @throws SyntaxError, or AdminError `PAYLOAD_TOO_LARGE`
 */
export function parseBoundedJson(text: string, valuesMax: number): unknown {
  let depth = -1;
  let valueCount = 0;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '"') at = endOfString(text, at);
    else if (character === "]" || character === "}") depth--;
    else if (character === "[" || character === "{" || character === ",") {
      if (++valueCount > valuesMax) throw bodyTooLargeError(`${valuesMax} values`);
      if (character !== "," && ++depth > DEPTH_MAX) {
        throw new SyntaxError(`nested deeper than ${DEPTH_MAX} levels`);
      }
    }
  }
  return JSON.parse(text);
}

function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
  return at;
}

/** Matches the contents of a JSON string, up to its closing quote or an incomplete escape. */
const CONTENTS = /(?:[^"\\]+|\\u.{4}|\\[^u])*/sy;

/**
 * Parses JSON in which only strings are long, and yields to the event loop after each piece. It
 * extracts the strings and replaces each with its index, which leaves a small outline that is quick
 * to parse.
 *
 * @throws SyntaxError, or AdminError `PAYLOAD_TOO_LARGE`
 */
export async function parseJsonWithLongStrings(
  pieces: Iterable<string>,
  valuesMax: number,
): Promise<unknown> {
  const strings: string[][] = [];
  let outline = "";
  let open: string[] | undefined;
  let text = "";
  for (const piece of pieces) {
    text += piece;
    while (text !== "") {
      const end = open === undefined ? endOfOutline(text) : endOfContents(text);
      const part = text.slice(0, end);
      if (open === undefined) outline += part;
      else open.push(JSON.parse(`"${part}"`));
      if (outline.length > DEFAULT_REQUEST_BYTES_MAX) {
        throw bodyTooLargeError(`${DEFAULT_REQUEST_BYTES_MAX} bytes outside of its strings`);
      }
      text = text.slice(end);
      if (!text.startsWith('"')) break;
      text = text.slice(1);
      open = open === undefined ? [] : undefined;
      if (open !== undefined) outline += `"${strings.push(open) - 1}"`;
    }
    await awaitBodyTimeSlice();
  }
  if (open !== undefined) throw new SyntaxError("EOF while parsing a string");
  const json = withStrings(parseBoundedJson(outline, valuesMax), strings);
  // Yield to the event loop once more, since reassembling the long strings takes about as long as
  // parsing one piece of the input.
  await awaitBodyTimeSlice();
  return json;
}

function endOfOutline(text: string): number {
  const quote = text.indexOf('"');
  return quote < 0 ? text.length : quote;
}

function endOfContents(text: string): number {
  CONTENTS.lastIndex = 0;
  CONTENTS.test(text);
  return CONTENTS.lastIndex;
}

function withStrings(outline: unknown, strings: readonly (readonly string[])[]): unknown {
  if (typeof outline === "string") return strings[Number(outline)]?.join("");
  if (typeof outline !== "object" || outline === null) return outline;
  if (Array.isArray(outline)) return outline.map((item) => withStrings(item, strings));
  const members = Object.entries(outline).map((pair) => withStrings(pair, strings));
  return Object.fromEntries(members as [string, unknown][]);
}

/** Parses JSON from clients, with a bound on the parsing cost. */
import { DEFAULT_REQUEST_BYTES_MAX } from "#base/tool-requests";
import { awaitBodyTimeSlice } from "#platform/listener/body-throttle";
import { findJsonExcess, JSON_DEPTH_MAX } from "#platform/listener/json-excess";
import { bodyTooLargeError } from "./body-size.ts";

/**
 * Parses JSON, after checking its depth and number of values.
 *
 * @throws SyntaxError, or AdminError `PAYLOAD_TOO_LARGE`
 */
export function parseBoundedJson(text: string, valuesMax: number): unknown {
  const excess = findJsonExcess(text, valuesMax);
  if (excess === "values") throw bodyTooLargeError(`${valuesMax} values`);
  if (excess === "depth") throw new SyntaxError(`nested deeper than ${JSON_DEPTH_MAX} levels`);
  return JSON.parse(text);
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

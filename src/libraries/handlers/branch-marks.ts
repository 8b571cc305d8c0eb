/**
 * Finds the branch of the present code in its stack trace, and stores that after a step's result,
 * as blanks that JSON ignores. These marks are a stored format.
 */
import { catchingRejections } from "./rejections.ts";

/** The handler awaits this code, outside any combinator. */
export const MAIN = " ";
/** The trace ends early: nobody awaits this code yet, or a pool or a tracer stands between. */
export const ASIDE = "\t";
/** The step was `ASIDE`, and a second one of its name came while it ran. No replay may use it. */
export const CONTESTED = "\t\t";

const FRAMES_MAX = 64;
const BLANKS = new Set(new TextEncoder().encode("\r \t"));
/** The SDK writes `undefined` as no bytes. Blanks alone are no JSON, so a mark follows this. */
const NO_RESULT = "null\n";

/**
 * Returns the positions of the present code in `Promise.all` and its kin, as far as the runtime's
 * stack traces show them. Each is a carriage return and its binary digits, as spaces and tabs.
 * Without any, it returns `MAIN` or `ASIDE`.
 */
export function findBranch(): string {
  const sites = readStack();
  const positions = sites.flatMap((site) => site.getPromiseIndex?.() ?? []);
  const digits = positions.map((position) => `\r${position.toString(2)}`).join("");
  if (digits !== "") return digits.replaceAll("0", " ").replaceAll("1", "\t");
  // A minifier changes both names alike.
  return sites.some((site) => site.getFunctionName() === catchingRejections.name) ? MAIN : ASIDE;
}

export function hasPositions(branch: string): boolean {
  return branch.startsWith("\r");
}

/** Returns the position in the outermost combinator, of a branch that has positions. */
export function outerPositionOf(branch: string): number {
  const digits = branch.slice(branch.lastIndexOf("\r") + 1);
  return Number.parseInt(digits.replaceAll(" ", "0").replaceAll("\t", "1"), 2);
}

function readStack(): NodeJS.CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Error.stackTraceLimit = FRAMES_MAX;
  Error.prepareStackTrace = (_, sites) => sites;
  const { stack } = new Error("A stack trace");
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  return Array.isArray(stack) ? stack : [];
}

export function withMark(json: Uint8Array, mark: string): Uint8Array {
  if (mark === "") return json;
  const end = new TextEncoder().encode(json.length === 0 ? NO_RESULT + mark : mark);
  const bytes = new Uint8Array(json.length + end.length);
  bytes.set(json);
  bytes.set(end, json.length);
  return bytes;
}

export function splitMark(bytes: Uint8Array): { readonly json: Uint8Array; readonly mark: string } {
  const json = bytes.subarray(0, bytes.findLastIndex((it) => !BLANKS.has(it)) + 1);
  const mark = new TextDecoder().decode(bytes.subarray(json.length));
  const isEmpty = json.length === NO_RESULT.length && new TextDecoder().decode(json) === NO_RESULT;
  return { json: isEmpty ? new Uint8Array() : json, mark };
}

/** Repeatable flags of the form `--flag name=value`. */

import { VALID_FIELD_NAME } from "#http2/head-decoder";
import { usageError } from "../../operator/operator-error.ts";

export const repeated = (text: string, before: readonly string[] = []) => [...before, text];

export function readPairs(
  flag: string,
  pairs: readonly string[] | undefined,
): Readonly<Record<string, string>> | undefined {
  const entries = pairs?.map((pair) => {
    const [, name = "", value = ""] = /^([^=]+)=(.*)$/s.exec(pair) ?? [];
    if (name === "") throw usageError(`${flag} takes name=value, not "${pair}"`);
    return [name, value] as const;
  });
  return entries && Object.fromEntries(entries);
}

const HEADER_VALUE = /^[\t\x20-\x7e\x80-\u{10ffff}]*$/u;

/**
 * Reads the values of `--extra-header`. Its errors quote neither a value nor an invalid name, since
 * both may contain a credential.
 */
export function readExtraHeaders(
  pairs: readonly string[] | undefined,
): Readonly<Record<string, string>> | undefined {
  const flag = "--extra-header";
  for (const pair of pairs ?? []) {
    const name = pair.slice(0, Math.max(0, pair.indexOf("="))).toLowerCase();
    if (!VALID_FIELD_NAME.test(name)) {
      throw usageError(`${flag} takes name=value, with no colon or space in the header's name`);
    }
    if (!HEADER_VALUE.test(pair)) {
      throw usageError(`${flag}: the value of "${name}" has a line break or a control character`);
    }
  }
  return readPairs(flag, pairs);
}

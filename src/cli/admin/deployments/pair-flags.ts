/** Repeatable flags of the form `--flag name=value`. */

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

import { stringify } from "smol-toml";
import type { FileValues } from "./schema.ts";
import { fileSchema } from "./schema.ts";

/**
 * Prints the effective values as a TOML file that loads to the same configuration, except that
 * secrets print as `***` (`secret-leaf.ts`).
 */
export function dumpConfiguration(values: FileValues): string {
  return stringify(withoutUnset(fileSchema.encode(values)));
}

function withoutUnset(table: object): Record<string, unknown> {
  const present = Object.entries(table).filter(([, value]) => value !== undefined);
  return Object.fromEntries(
    present.map(([key, value]: [string, unknown]) => {
      const isTable = typeof value === "object" && value !== null && !Array.isArray(value);
      return [key, isTable ? withoutUnset(value) : value];
    }),
  );
}

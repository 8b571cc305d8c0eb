/** Reads the values of the page of maximums from the settings and the source code. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { inheritSettings } from "#platform/config/inherit";
import { fileSchema } from "#platform/config/schema";
import { ROOT } from "../source-files.ts";

/** A setting by its key, or a constant by its file and name. */
export type Source = string | readonly [file: string, name: string];

export type Limit = readonly [what: string, source: Source, beyond: string];

const DEFAULTS = fileSchema.encode(
  inheritSettings(fileSchema.parse({}), { hostName: "the host name" }),
);

export function printSource(source: Source): string {
  if (typeof source === "string") {
    const value = source.split(".").reduce<unknown>((part, name) => {
      return (part as Record<string, unknown> | undefined)?.[name];
    }, DEFAULTS);
    if (value === undefined) throw new Error(`There is no default of ${source}`);
    return `[${value}](../configuration.md#${source.replaceAll(".", "").toLowerCase()})`;
  }
  const [file, name] = source;
  const text = readFileSync(join(ROOT, file), "utf8");
  const factors = new RegExp(`const ${name} = ([\\d_ *]+);`).exec(text)?.[1]?.split("*");
  if (factors === undefined) throw new Error(`There is no ${name} in ${file}`);
  const value = factors.reduce((product, each) => product * Number(each.replaceAll("_", "")), 1);
  if (/_MS(_|$)/.test(name)) return `${value / 1_000} s`;
  return name.includes("BYTES") && value >= 1_024 ? bytes(value) : value.toLocaleString("en");
}

function bytes(value: number): string {
  const isLarge = value >= 1_024 ** 2;
  return `${Math.round(value / (isLarge ? 1_024 ** 2 : 1_024))} ${isLarge ? "MiB" : "KiB"}`;
}

/**
 * Merges the rows that differ only in their value, such as a count and a size of the same things.
 * Two values of one kind would be ambiguous, so such rows need their own words.
 */
export function mergeRows(rows: readonly (readonly string[])[]): string[][] {
  const groups = Map.groupBy(rows, ([what, , last]) => `${what}|${last}`);
  return [...groups.values()].map((same) => {
    const [what = "", , last = ""] = same[0] ?? [];
    const values = [...new Set(same.map(([, value = ""]) => value))];
    const kinds = new Set(values.map((value) => value.includes("iB")));
    if (kinds.size < values.length) throw new Error(`The maximums of "${what}" differ`);
    return [what, values.join(" and "), last];
  });
}

/** Links an error's code to its page. */
export function linked(beyond: string): string {
  return /^[A-Z_]+$/.test(beyond) ? `[${beyond}](../errors.md#${beyond.toLowerCase()})` : beyond;
}

import { parse, type TomlTable, type TomlValue } from "smol-toml";

/**
 * Converts a TOML document to JSON. Integers keep their full precision, and other numbers are
 * doubles.
 * @throws Error if the TOML is invalid, or has a number that JSON cannot represent
 */
export function tomlToJson(toml: string): string {
  return print(parse(toml, { integersAsBigInt: "asNeeded" }));
}

function print(value: TomlValue | TomlTable): string {
  if (typeof value === "bigint" || Object.is(value, -0)) return value === 0 ? "-0" : `${value}`;
  if (typeof value === "number" && !Number.isFinite(value)) {
    throw new Error(`JSON has no number such as ${value}: write it as text`);
  }
  if (typeof value !== "object" || value instanceof Date) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(print).join(",")}]`;
  const members = Object.entries(value as TomlTable).map(([name, member]) => {
    return `${JSON.stringify(name)}:${print(member)}`;
  });
  return `{${members.join(",")}}`;
}

import { executionError } from "../../query-error.ts";

/** Maps Restate's format specifiers to those of the engine. */
const PARTS: ReadonlyMap<string, string> = new Map([
  ...[..."aAbBcdHIjmMpSuUVwWyYGzZ%"].map((letter) => [`%${letter}`, `%${letter}`] as const),
  ...[..."dHIjmMSy"].map((letter) => [`%-${letter}`, `%-${letter}`] as const),
  ["%F", "%Y-%m-%d"],
  ["%T", "%H:%M:%S"],
  ["%R", "%H:%M"],
  ["%D", "%m/%d/%y"],
  ["%h", "%b"],
  ["%3f", "%g"],
  ["%.3f", ".%g"],
  ["%6f", "%f"],
  ["%.6f", ".%f"],
  ["%f", "%n"],
  ["%9f", "%n"],
  ["%.9f", ".%n"],
  ["%s", "%s"],
  ["%n", "\n"],
  ["%t", "\t"],
]);

/**
 * Translates a time format for the engine.
 *
 * @throws QueryError for a specifier that the engine lacks
 */
export function translateTimeFormat(format: string): string {
  return format.replace(/%(?:\.?\d?f|-?.)/g, (part) => {
    const known = PARTS.get(part);
    if (known !== undefined) return known;
    throw executionError(`the format of times has no ${part} here`);
  });
}

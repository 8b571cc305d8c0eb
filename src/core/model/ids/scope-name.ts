import { utf8Length } from "#base/utf8";

const VALUE_BYTES_MAX = 36;

/** Validates a scope or one component of a limit key. Returns an error message if it is invalid. */
export function findScopeNameProblem(value: string): string | undefined {
  if (value === "") return "value cannot be empty";
  const bytes = utf8Length(value);
  if (bytes > VALUE_BYTES_MAX) return `value too long: ${bytes} bytes (max ${VALUE_BYTES_MAX})`;
  if (/^[a-zA-Z0-9_.-]+$/.test(value)) return undefined;
  return "value contains characters outside the allowed set [a-zA-Z0-9_.-]";
}

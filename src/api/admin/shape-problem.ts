import type { z } from "zod";

/** Maps the validator's type names to Restate's wording for the expected type. */
const EXPECTED: Readonly<Record<string, string>> = {
  array: "a sequence",
  boolean: "a boolean",
  int: "an integer",
  number: "a number",
  object: "a map",
  record: "a map",
  string: "a string",
};

/** The maximum length of a quoted string. Error messages are truncated to this length anyway. */
const QUOTED_LENGTH_MAX = 8 * 1024;

/** Describes a value from a request in the wording of Restate's error messages. */
export function describeValue(value: unknown): string {
  if (value === null) return "null";
  if (Array.isArray(value)) return "sequence";
  switch (typeof value) {
    case "string":
      return `string ${JSON.stringify(value.slice(0, QUOTED_LENGTH_MAX))}`;
    case "number":
      return Number.isInteger(value) ? `integer \`${value}\`` : `floating point \`${value}\``;
    case "boolean":
      return `boolean \`${value}\``;
    default:
      return "map";
  }
}

export function wrongTypeMessage(value: unknown, expected: string): string | undefined {
  // Leave a missing field to `describeValidationError`, which has its path and reports it by name.
  if (value === undefined) return undefined;
  return `invalid type: ${describeValue(value)}, expected ${expected}`;
}

/**
 * Returns the default message for a validation issue. It is passed as the validator's `error`
 * option.
 */
export function describeValidationIssue(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code !== "invalid_type") return undefined;
  return wrongTypeMessage(issue.input, EXPECTED[issue.expected] ?? issue.expected);
}

/** Describes the first validation issue, with the path of the invalid field. */
export function describeValidationError(error: z.ZodError): string {
  const issue = error.issues[0];
  if (issue === undefined) return "invalid value";
  const isMissing = issue.code === "invalid_type" && issue.message.endsWith("received undefined");
  const path = isMissing ? issue.path.slice(0, -1) : issue.path;
  const message = isMissing ? `missing field \`${String(issue.path.at(-1))}\`` : issue.message;
  const fieldPath = path
    .map((part, index) => {
      if (typeof part === "number") return `[${part}]`;
      return index === 0 ? String(part) : `.${String(part)}`;
    })
    .join("");
  return fieldPath === "" ? message : `${fieldPath}: ${message}`;
}

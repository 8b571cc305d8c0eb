import { z } from "zod";
import { parseDurationMs } from "#base/duration";
import { DurationError } from "#base/duration-error";
import { wrongTypeMessage } from "./shape-problem.ts";

/**
 * Returns the schema of a duration in a request body. It yields milliseconds, or `undefined` for
 * null or a missing field.
 */
export function durationSchema(): z.ZodType<number | undefined> {
  return z
    .string({ error: (issue) => wrongTypeMessage(issue.input, "a human-friendly duration string") })
    .nullish()
    .transform((text, context) => {
      if (text === null || text === undefined) return undefined;
      try {
        return parseDurationMs(text);
      } catch (error) {
        if (!(error instanceof DurationError)) throw error;
        context.addIssue({ code: "custom", message: error.message });
        return z.NEVER;
      }
    });
}

import { defineErrors } from "./error-definition.ts";

export const BULK_OPERATION_ERRORS = defineErrors({
  OPERATION_NOT_FOUND: {
    status: 404,
    meaning: "No node has an operation of this id",
    advice:
      "A node forgets its operations when it stops. Send the operation again: the filter finds " +
      "the rest",
  },
  INVOCATION_ALREADY_RESTARTED: {
    status: 409,
    meaning: "Another restart has taken over the invocation's work",
    advice: "To repeat it anyway, restart only its id",
  },
  OPERATION_TOO_LARGE: {
    status: 409,
    meaning: "More invocations match by now than the operation may change",
    advice: "Check them with a dry run, then use a narrower filter or a higher at_most",
  },
});

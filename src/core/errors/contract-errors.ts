import { defineErrors } from "./error-definition.ts";

/** Errors of service contracts, which define a service's messages for gRPC clients. */
export const CONTRACT_ERRORS = defineErrors({
  CONTRACT_INVALID: {
    status: 400,
    meaning: "The descriptor set or its options are no valid contract for the service",
    advice:
      "Correct what the message names; protoc writes such a set with --descriptor_set_out and " +
      "--include_imports, buf with buf build -o",
  },
  CONTRACT_INCOMPATIBLE: {
    status: 409,
    meaning: "The new contract would break clients or handlers that use the present one",
    advice:
      "Keep what the message names, and add new fields and methods beside it; or force the " +
      "change if no client uses the old contract any more",
  },
  CONTRACT_NOT_FOUND: {
    status: 404,
    meaning: "The service has no contract",
    advice: "Correct the name; stet contracts list shows all",
  },
  RESULT_AGAINST_CONTRACT: {
    status: 500,
    meaning: "The handler has ended, and its result does not fit the message of the contract",
    advice:
      "Correct the handler or the contract. The call has taken effect: read its result by the " +
      "id of the invocation, which is in the error",
  },
});

import { defineErrors } from "./error-definition.ts";

/** Errors about the tenant scope of a virtual object, and about listing objects. */
export const OBJECT_ERRORS = defineErrors({
  SCOPE_REQUIRED: {
    status: 400,
    meaning:
      'The service has stet.scope = "confined" or "required", and the request names no scope',
    advice:
      "Name the scope of the tenant, as in /restate/scope/acme/call/Chat/7/say, or with --scope",
  },
  INDEX_MISSING: {
    status: 409,
    meaning: "The service has declared no fields by which its objects can be listed",
    advice: 'Add metadata like stet.index = "status, touched" to it, and register it again',
  },
  LIST_TOO_LARGE: {
    status: 413,
    meaning:
      "The list would have to read too much encrypted state, or too many objects of other users",
    advice: "List one scope at a time, divide the objects among more scopes, or filter by the user",
  },
});

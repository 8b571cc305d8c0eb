import { defineErrors } from "./error-definition.ts";

export const EVENT_ERRORS = defineErrors({
  DESTINATION_NOT_FOUND: {
    status: 404,
    meaning: "There is no destination for events with this name",
    advice: '"stet events destinations list" shows all, and "set" creates one',
  },
  DESTINATION_IN_USE: {
    status: 409,
    grpc: "FAILED_PRECONDITION",
    meaning: "Rules still send events to the destination",
    advice: 'Delete them first, with "stet events rules delete"',
  },
  EVENT_RULE_NOT_FOUND: {
    status: 404,
    meaning: "There is no event rule with this name",
    advice: '"stet events rules list" shows all',
  },
  EVENT_SETTINGS_FULL: {
    status: 422,
    grpc: "RESOURCE_EXHAUSTED",
    meaning: "The number of destinations or of event rules has reached its limit",
    advice: "Delete those that are not needed; one rule can cover all handlers of a service",
  },
});

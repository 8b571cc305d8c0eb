import { defineErrors } from "./error-definition.ts";

export const SCHEDULE_ERRORS = defineErrors({
  SCHEDULE_NOT_FOUND: {
    status: 404,
    meaning: "There is no schedule of this name",
    advice: '"stet schedules list" shows all; finished schedules stay until you delete them',
  },
  SCHEDULE_CONFLICT: {
    status: 409,
    grpc: "ABORTED",
    meaning: "The schedule already exists, has changed since you read it, or has a running call",
    advice:
      'Change an existing one with "stet schedules change". If another user has changed it, ' +
      "read it again, and repeat your change if it still fits",
  },
  SCHEDULES_OF_OTHERS: {
    status: 409,
    grpc: "ABORTED",
    meaning: "The set would take over or delete schedules that another set seems to have declared",
    advice:
      'Give this set its own name, with "set" in the file or --set. To take over or delete them ' +
      "nevertheless, add --replace, or replace=true to the request",
  },
});

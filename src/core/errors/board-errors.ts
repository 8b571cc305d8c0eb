import { defineErrors } from "./error-definition.ts";

export const SAVED_VIEW_ERRORS = defineErrors({
  VIEW_NOT_FOUND: {
    status: 404,
    meaning: "There is no saved view with this name",
    advice: '"stet views list" shows all',
  },
  VIEW_EXISTS: {
    status: 409,
    meaning: "Another view is saved under this name",
    advice: 'Choose another name, or replace it with "stet views save --replace"',
  },
  BOARD_FULL: {
    status: 422,
    grpc: "RESOURCE_EXHAUSTED",
    meaning: "The number of saved views or of known causes has reached its limit",
    advice: "Delete those that are not needed",
  },
});

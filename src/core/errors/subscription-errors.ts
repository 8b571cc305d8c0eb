import { defineErrors } from "./error-definition.ts";

export const SUBSCRIPTION_ERRORS = defineErrors({
  SUBSCRIPTION_NOT_FOUND: {
    status: 404,
    meaning: "There is no subscription with this id",
    advice: '"stet subscriptions list" shows all',
  },
  SUBSCRIPTION_INVALID: {
    status: 400,
    restateCode: "META0009",
    meaning: "The source, the sink or an option of the subscription cannot be used",
    advice: 'Correct what the message names; "stet subscriptions create --help" has examples',
  },
  SUBSCRIPTION_CONFLICT: {
    status: 409,
    grpc: "ALREADY_EXISTS",
    restateCode: "META0009",
    meaning: "Another subscription has this id or reads this outbox, or a change needs a new one",
    advice: "Keep the existing subscription, or delete it and create another",
  },
});

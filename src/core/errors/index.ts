export { ATTEMPT_CODES, adviceForAttempt, adviceUnlessHandlerError } from "./attempt-codes.ts";
export type { ErrorDefinition } from "./error-definition.ts";
export { GRPC_STATUSES } from "./error-definition.ts";
export type { ErrorCode } from "./error-table.ts";
export { ERRORS, findErrorDefinition, grpcStatusOf } from "./error-table.ts";
export type { RestateCode } from "./restate-codes.ts";
export { RESTATE_CODES } from "./restate-codes.ts";
export { hasCode, ServerError } from "./server-error.ts";

import { ACCESS_ERRORS } from "./access-errors.ts";
import { SAVED_VIEW_ERRORS } from "./board-errors.ts";
import { CALL_ERRORS } from "./call-errors.ts";
import { CHANGE_FEED_ERRORS } from "./change-feed-errors.ts";
import { CLUSTER_ERRORS, COMMAND_ERRORS } from "./cluster-errors.ts";
import { CONTRACT_ERRORS } from "./contract-errors.ts";
import { DEPLOYMENT_ERRORS } from "./deployment-errors.ts";
import { ENCRYPTION_ERRORS } from "./encryption-errors.ts";
import { type ErrorDefinition, GRPC_STATUSES } from "./error-definition.ts";
import { EVENT_ERRORS } from "./event-errors.ts";
import { KAFKA_ERRORS } from "./kafka-errors.ts";
import { NODE_ERRORS, SNAPSHOT_ERRORS } from "./node-errors.ts";
import { OBJECT_ERRORS } from "./object-errors.ts";
import { BULK_OPERATION_ERRORS } from "./operation-errors.ts";
import { REQUEST_ERRORS } from "./request-errors.ts";
import { SCHEDULE_ERRORS } from "./schedule-errors.ts";
import { STREAM_ERRORS } from "./stream-errors.ts";
import { SUBSCRIPTION_ERRORS } from "./subscription-errors.ts";

/**
 * The table of all errors that users and operators can get. HTTP, gRPC, logs, commands and
 * `docs/errors.md` all read it.
 *
 * Codes are public: add freely, never rename, never reuse.
 */
export const ERRORS = {
  ...REQUEST_ERRORS,
  ...CALL_ERRORS,
  ...DEPLOYMENT_ERRORS,
  ...SCHEDULE_ERRORS,
  ...SUBSCRIPTION_ERRORS,
  ...CHANGE_FEED_ERRORS,
  ...EVENT_ERRORS,
  ...STREAM_ERRORS,
  ...OBJECT_ERRORS,
  ...BULK_OPERATION_ERRORS,
  ...SAVED_VIEW_ERRORS,
  ...CONTRACT_ERRORS,
  ...KAFKA_ERRORS,
  ...ACCESS_ERRORS,
  ...ENCRYPTION_ERRORS,
  ...NODE_ERRORS,
  ...SNAPSHOT_ERRORS,
  ...CLUSTER_ERRORS,
  ...COMMAND_ERRORS,
};

export type ErrorCode = keyof typeof ERRORS;

/** Returns the numeric gRPC status for an error code. */
export function grpcStatusOf(code: ErrorCode): number {
  return GRPC_STATUSES[ERRORS[code].grpc];
}

/** Returns the definition of an error code, or undefined if the string is not a known code. */
export function findErrorDefinition(code: string): ErrorDefinition | undefined {
  return Object.hasOwn(ERRORS, code) ? ERRORS[code as ErrorCode] : undefined;
}

import type { RestateCode } from "./restate-codes.ts";

/** Numbers of the gRPC statuses, by name. */
export const GRPC_STATUSES = {
  CANCELLED: 1,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const;

type GrpcStatus = keyof typeof GRPC_STATUSES;

/** The default gRPC status for each HTTP status. An error's definition can override it. */
const USUAL_GRPC_STATUSES: Readonly<Record<number, GrpcStatus>> = {
  400: "INVALID_ARGUMENT",
  401: "UNAUTHENTICATED",
  403: "PERMISSION_DENIED",
  404: "NOT_FOUND",
  405: "UNIMPLEMENTED",
  408: "DEADLINE_EXCEEDED",
  413: "RESOURCE_EXHAUSTED",
  414: "INVALID_ARGUMENT",
  415: "INVALID_ARGUMENT",
  429: "RESOURCE_EXHAUSTED",
  431: "RESOURCE_EXHAUSTED",
  500: "INTERNAL",
  501: "UNIMPLEMENTED",
  503: "UNAVAILABLE",
};

/**
 * The HTTP statuses whose errors are retryable by default. An error's definition can override this.
 */
const RETRYABLE_STATUSES: ReadonlySet<number> = new Set([408, 425, 429, 470, 503]);

/** The definition of one error code. */
export interface ErrorDefinition {
  readonly status: number;
  readonly grpc: GrpcStatus;
  /** True if sending the same request again, unchanged, may succeed. */
  readonly retryable: boolean;
  /** The code that Restate reports on the wire for the same situation. */
  readonly restateCode?: RestateCode;
  /** A sentence for users that says what happened, without its final period. */
  readonly meaning: string;
  /** A sentence for users that says what to do, without its final period. */
  readonly advice: string;
}

type ErrorRow = Omit<ErrorDefinition, "grpc" | "retryable"> &
  Partial<Pick<ErrorDefinition, "grpc" | "retryable">>;

/**
 * Declares a table of errors. `grpc` and `retryable` default to the usual values for a row's HTTP
 * status.
 */
export function defineErrors<Code extends string>(
  rows: Readonly<Record<Code, ErrorRow>>,
): Readonly<Record<Code, ErrorDefinition>> {
  const complete = (row: ErrorRow): ErrorDefinition => ({
    grpc: USUAL_GRPC_STATUSES[row.status] ?? "FAILED_PRECONDITION",
    retryable: RETRYABLE_STATUSES.has(row.status),
    ...row,
  });
  const completed = Object.entries<ErrorRow>(rows).map(([code, row]) => [code, complete(row)]);
  return Object.fromEntries(completed);
}

import { errorMessage } from "#base/error-message";
import { ServerError } from "#core/errors/index";

/** A refused or failed query, with the message that the client gets. */
export class QueryError extends ServerError<
  "QUERY_INVALID" | "QUERY_FAILED" | "QUERY_UNAVAILABLE" | "TOO_MANY_REQUESTS" | "ROLE_INSUFFICIENT"
> {
  override readonly name = "QueryError";
}

/** A `QueryError` as plain data, which passes between processes. */
export type QueryFailure = Pick<QueryError, "code" | "message">;

/**
 * Builds a query error with the prefix "Datafusion error:". Stet does not use DataFusion, but
 * Restate's clients expect the prefix and print the text after it.
 */
export function sqlError(code: "QUERY_INVALID" | "QUERY_FAILED", detail: string): QueryError {
  return new QueryError(code, `Datafusion error: ${detail}`);
}

/**
 * Converts any error into the failure that the client gets.
 *
 * @param describe rewrites the message of any other error in the wording that clients expect
 */
export function toQueryFailure(
  error: unknown,
  describe: (message: string) => string,
): QueryFailure {
  const known =
    error instanceof QueryError ? error : sqlError("QUERY_FAILED", describe(errorMessage(error)));
  return { code: known.code, message: known.message };
}

/** Returns the error for a statement that parses, but refers to something that does not exist. */
export function planningError(detail: string): QueryError {
  return sqlError("QUERY_FAILED", `Error during planning: ${detail}`);
}

/** Returns the error for a statement that is invalid regardless of the tables. */
export function invalidStatementError(detail: string): QueryError {
  return sqlError("QUERY_INVALID", `Error during planning: ${detail}`);
}

/** Returns the error for a feature that Restate has and Stet lacks. */
export function notImplementedError(detail: string): QueryError {
  return sqlError("QUERY_FAILED", `This feature is not implemented: ${detail}`);
}

/** Returns the error for a value that a function does not accept. */
export function executionError(detail: string): QueryError {
  return sqlError("QUERY_FAILED", `Execution error: ${detail}`);
}

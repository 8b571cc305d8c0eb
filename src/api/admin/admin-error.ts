import { ERRORS, type ErrorCode, type ErrorDefinition, type RestateCode } from "#core/errors/index";
import { hideSignedTokens, shortenText } from "#core/model/index";

/** Error messages are truncated to this length, because they quote client input of any size. */
const MESSAGE_LENGTH_MAX = 8 * 1024;

export interface AdminErrorOptions {
  /**
   * The form of the response body: `json` (the default) has message and code, `message-only` is the
   * JSON that `/query` uses, `text` is plain text, and `empty` is no body.
   */
  readonly form?: "json" | "message-only" | "text" | "empty";
  readonly headers?: Readonly<Record<string, string>>;
  readonly cause?: unknown;
}

/** An error response of the admin API. The server sends it to the client unchanged. */
export class AdminError extends Error {
  override readonly name = "AdminError";
  readonly code: ErrorCode;
  readonly form: NonNullable<AdminErrorOptions["form"]>;
  readonly headers: Readonly<Record<string, string>>;

  constructor(code: ErrorCode, message: string, options: AdminErrorOptions = {}) {
    super(
      hideSignedTokens(shortenText(message, MESSAGE_LENGTH_MAX)),
      options.cause === undefined ? undefined : { cause: options.cause },
    );
    this.code = code;
    this.form = options.form ?? "json";
    this.headers = options.headers ?? {};
  }

  get status(): number {
    return ERRORS[this.code].status;
  }

  /** Restate's code for this error, which Restate's clients recognize. */
  get restateCode(): RestateCode | undefined {
    return restateCodeOf(this.code);
  }
}

/** Returns Restate's code for the same error, if there is one. */
export function restateCodeOf(code: ErrorCode): RestateCode | undefined {
  const definition: ErrorDefinition = ERRORS[code];
  return definition.restateCode;
}

/**
 * Creates a plain-text error, the form used when a request is refused before its route handles it.
 */
export function plainTextError(code: ErrorCode, message: string): AdminError {
  return new AdminError(code, message, { form: "text" });
}

export function serviceNotFound(service: string): AdminError {
  return new AdminError("SERVICE_NOT_FOUND", `The requested service '${service}' does not exist`);
}

export function deploymentNotFound(id: string): AdminError {
  return new AdminError("DEPLOYMENT_NOT_FOUND", `The requested deployment '${id}' does not exist`);
}

export function invalidField(
  field: string,
  reason: string,
  code: ErrorCode = "INVALID_ARGUMENT",
): AdminError {
  return new AdminError(code, `The request field '${field}' is invalid. Reason: ${reason}`);
}

/**
 * Creates the error for deleting a deployment without `force`. Graceful deletion is not supported.
 */
export function forceRequiredError(): AdminError {
  return new AdminError(
    "NOT_SUPPORTED",
    "Graceful deployment deletion (force=false) is not yet supported. Repeat it with force=true: " +
      "calls that were accepted before still finish",
  );
}

import { ERRORS, type ErrorCode, type ErrorDefinition, type RestateCode } from "#core/errors/index";
import { hideSignedTokens, shortenText } from "#core/model/index";

/** Messages quote what was sent, which may be of any size. */
const MESSAGE_LENGTH_MAX = 8 * 1024;

export interface AdminErrorOptions {
  /** `json`: message and code; `message-only`: as `/query` answers; `text`: plain text. */
  readonly form?: "json" | "message-only" | "text" | "empty";
  readonly headers?: Readonly<Record<string, string>>;
  readonly cause?: unknown;
}

/** An answer that is not the success of a route; the server writes it as it is. */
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

  /** The code that clients of the original know for it. */
  get restateCode(): RestateCode | undefined {
    return restateCodeOf(this.code);
  }
}

/** The code that the original has for the same error, if it has one. */
export function restateCodeOf(code: ErrorCode): RestateCode | undefined {
  const definition: ErrorDefinition = ERRORS[code];
  return definition.restateCode;
}

/** A refusal in plain text: what a request is answered before its route looks at it. */
export function textError(code: ErrorCode, message: string): AdminError {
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

/** A deletion without `force`, which the API names and does not define. */
export function unforcedDeletion(): AdminError {
  return new AdminError(
    "NOT_SUPPORTED",
    "Graceful deployment deletion (force=false) is not yet supported. Repeat it with force=true: " +
      "calls that were accepted before still finish",
  );
}

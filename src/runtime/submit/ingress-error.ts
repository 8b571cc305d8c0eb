import { ERRORS, type ErrorCode } from "#core/errors/index";
import { hideSignedTokens } from "#core/model/index";

/**
 * A refusal by the ingress itself, answered as JSON with source `ingress`. The texts are part of
 * the wire contract: clients match on them.
 */
export class IngressError extends Error {
  override readonly name = "IngressError";
  readonly code: ErrorCode;
  /** Of the answer; names in lower case, alternating with values. */
  readonly headers: readonly string[];

  constructor(code: ErrorCode, message: string, headers: readonly string[] = []) {
    // A message may quote a path or a header, and those may have a signed token.
    super(hideSignedTokens(message));
    this.code = code;
    this.headers = headers;
  }

  /** True if sending the same request again may succeed. */
  get isRetryable(): boolean {
    return ERRORS[this.code].retryable;
  }

  /** HTTP status, repeated as `code` in the body. */
  get status(): number {
    return ERRORS[this.code].status;
  }
}

/** Path without a meaning under a reserved prefix. */
export function notFound(): IngressError {
  return new IngressError("NOT_FOUND", "not found");
}

/** Known path, other method; `allowed` are those that it takes, with commas between them. */
export function methodNotAllowed(allowed: string): IngressError {
  return new IngressError("METHOD_NOT_ALLOWED", "method not allowed", ["allow", allowed]);
}

/** Path with a number of segments that no route has. */
export function badPath(path: string): IngressError {
  return new IngressError("INVALID_PATH", `bad path: ${path}`);
}

/** Path of a family whose shape is wrong; `expected` lists the shapes of the family. */
export function badPathShape(expected: string): IngressError {
  return new IngressError("INVALID_PATH", `bad path, expected ${expected}`);
}

/** Header value outside visible ASCII. */
export function badHeader(name: string): IngressError {
  return new IngressError("INVALID_ARGUMENT", `bad header ${name}: ToStrError { _priv: () }`);
}

export function serviceNotFound(service: string): IngressError {
  return new IngressError(
    "SERVICE_NOT_FOUND",
    `service '${service}' not found, make sure to register the service before calling it.`,
  );
}

export function handlerNotFound(service: string, handler: string): IngressError {
  return new IngressError(
    "HANDLER_NOT_FOUND",
    `the service '${service}' exists, but the handler '${handler}' was not found, ` +
      "check that the handler exists in the latest registered service version.",
  );
}

/** Body that could not be read or understood; 500 as the original answers. */
export function unreadableBody(reason: string): IngressError {
  return new IngressError("BODY_UNREADABLE", `cannot read body: ${reason}`);
}

export function invalidArgument(message: string): IngressError {
  return new IngressError("INVALID_ARGUMENT", message);
}

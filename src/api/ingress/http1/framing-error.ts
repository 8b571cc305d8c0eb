import { ERRORS } from "#core/errors/index";

/** Error codes for input that cannot be parsed into a request. */
type FramingErrorCode =
  | "REQUEST_MALFORMED"
  | "REQUEST_TIMED_OUT"
  | "TARGET_TOO_LONG"
  | "HEADERS_TOO_LARGE"
  | "NOT_SUPPORTED";

/**
 * An invalid request head or body framing. The connection responds with the error's status and
 * closes.
 */
export class FramingError extends Error {
  override readonly name = "FramingError";
  readonly code: FramingErrorCode;

  constructor(code: FramingErrorCode, message: string) {
    super(message);
    this.code = code;
  }

  get status(): number {
    return ERRORS[this.code].status;
  }
}

export function malformedRequestError(message: string): FramingError {
  return new FramingError("REQUEST_MALFORMED", message);
}

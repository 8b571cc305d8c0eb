import { ERRORS } from "#core/errors/index";

/** Codes of requests that do not become one. */
type FramingErrorCode =
  | "REQUEST_MALFORMED"
  | "REQUEST_TIMED_OUT"
  | "TARGET_TOO_LONG"
  | "HEADERS_TOO_LARGE"
  | "NOT_SUPPORTED";

/** A request head or body framing that is refused; the connection ends with its status. */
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

export function malformed(message: string): FramingError {
  return new FramingError("REQUEST_MALFORMED", message);
}

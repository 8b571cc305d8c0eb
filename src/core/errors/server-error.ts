import { ERRORS, type ErrorCode } from "./error-table.ts";

/**
 * An operating error: expected in production, handled by code, shown to the caller.
 *
 * A broken invariant is not a `ServerError`; it fails an `assert` and stops its component.
 */
export class ServerError<Code extends ErrorCode = ErrorCode> extends Error {
  override readonly name: string = "ServerError";
  readonly code: Code;
  /**
   * Structured details of the failure, for log fields. Code reads these instead of parsing the
   * message.
   */
  readonly details: Readonly<Record<string, unknown>>;

  constructor(
    code: Code,
    message: string,
    options: {
      readonly details?: Readonly<Record<string, unknown>>;
      readonly cause?: unknown;
    } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.details = options.details ?? {};
  }

  get status(): number {
    return ERRORS[this.code].status;
  }
}

/** Narrows an error by its code. This is the only supported way to tell errors apart. */
export function hasCode<Code extends ErrorCode>(
  error: unknown,
  code: Code,
): error is ServerError<Code> {
  return error instanceof ServerError && error.code === code;
}

/**
 * Thrown if a text is not a valid duration. The messages match Restate's, since they appear in
 * responses.
 */
export class DurationError extends Error {
  override readonly name = "DurationError";
}

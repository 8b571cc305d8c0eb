/** The message of a caught value, which need not be an `Error`. */
export function errorMessage(error: unknown): string {
  try {
    return error instanceof Error ? error.message : String(error);
  } catch {
    // An object without a prototype has no text.
    return typeof error;
  }
}

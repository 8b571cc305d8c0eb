/** True if no connection was made, so the node has not seen the request. */
export function isConnectError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  // A host name with several addresses fails with one error for each.
  if (error instanceof AggregateError) return error.errors.every(isConnectError);
  const { syscall, code } = error as { syscall?: unknown; code?: unknown };
  if (syscall === "connect" || syscall === "getaddrinfo") return true;
  return code === "UND_ERR_CONNECT_TIMEOUT" || isConnectError(error.cause);
}

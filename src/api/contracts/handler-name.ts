/**
 * Returns the handler that a method maps to: the handler with the same name in any naming
 * convention. `GetOrder` maps to `GetOrder`, `getOrder` or `get_order`.
 */
export function findHandlerName(handlers: readonly string[], method: string): string | undefined {
  if (handlers.includes(method)) return method;
  const wanted = normaliseName(method);
  const found = handlers.filter((handler) => normaliseName(handler) === wanted);
  return found.length === 1 ? found[0] : undefined;
}

/** Normalises a name, so that all its spellings compare equal. */
export function normaliseName(name: string): string {
  return name.replaceAll(/[_-]/g, "").toLowerCase();
}

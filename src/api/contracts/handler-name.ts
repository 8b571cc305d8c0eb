/**
 * Returns the handler that a method maps to: the handler with the same name, or else the only one
 * with that name in another naming convention. `GetOrder` maps to `GetOrder`, `getOrder` or
 * `get_order`.
 */
export function findHandlerName(handlers: readonly string[], method: string): string | undefined {
  if (handlers.includes(method)) return method;
  const wanted = normaliseMethodName(method);
  const found = handlers.filter((handler) => normaliseMethodName(handler) === wanted);
  return found.length === 1 ? found[0] : undefined;
}

/** Lowercases a name and removes `_` and `-`, so that `GetOrder` and `get_order` compare equal. */
export function normaliseMethodName(name: string): string {
  return name.replaceAll(/[_-]/g, "").toLowerCase();
}

/**
 * The handler that a method stands for: the one of its name, however the language of the handlers
 * writes it. `GetOrder` stands for `GetOrder`, `getOrder` and `get_order`.
 */
export function findHandlerName(handlers: readonly string[], method: string): string | undefined {
  if (handlers.includes(method)) return method;
  const wanted = plainName(method);
  const found = handlers.filter((handler) => plainName(handler) === wanted);
  return found.length === 1 ? found[0] : undefined;
}

/** The same text for all spellings of a name. */
export function plainName(name: string): string {
  return name.replaceAll(/[_-]/g, "").toLowerCase();
}

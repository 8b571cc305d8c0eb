import type { ListedInvocation } from "#core/api-types/lists";

const CHARACTERS_MAX = 80;

export function formatTarget({
  service,
  key,
  handler,
}: Pick<ListedInvocation, "service" | "key" | "handler">): string {
  return [service, key, handler].filter((part) => part !== null).join("/");
}

/**
 * Summarizes an invocation's input as fields, such as `order=4711 amount=12.50`, or else by its
 * beginning.
 */
export function formatInputSummary({ about = [], input }: ListedInvocation): string {
  return shorten(about.map(({ name, value }) => `${name}=${value}`).join(" ") || (input ?? ""));
}

export function shorten(text: string): string {
  return text.length > CHARACTERS_MAX ? `${text.slice(0, CHARACTERS_MAX).toWellFormed()}…` : text;
}

/**
 * Removes the truncated previews of input and result from a row. In JSON output, the fields with
 * these names hold the whole payloads.
 */
export function withoutPreviews({ input, result, found, ...row }: ListedInvocation) {
  return row;
}

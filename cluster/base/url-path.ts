/**
 * The one place where users' text becomes part of the path of a URL, for nodes, commands and the
 * console. A tidy test finds paths that are built elsewhere.
 */

/** Thrown for a text that, as a path segment, would direct a request to another path. */
export class PathSegmentError extends Error {
  override readonly name = "PathSegmentError";

  constructor(text: string) {
    const what = text === "" ? "An empty name" : `The name "${text}"`;
    super(`${what} cannot be part of a URL: clients and proxies would take it for another path`);
  }
}

/**
 * Whether a text is safe as a path segment. Clients, proxies and servers resolve `.` and `..`, even
 * when encoded, and drop empty segments.
 */
export function isSafePathSegment(text: string): boolean {
  return text !== "" && text !== "." && text !== "..";
}

/**
 * Encodes any text as a segment, without checking it. Use it only for paths that are never
 * resolved, such as those that are displayed or passed on as text.
 */
export function encodePathSegment(text: string): string {
  // Replace lone surrogates, on which `encodeURIComponent` would throw.
  return encodeURIComponent(text.replace(/\p{Surrogate}/gu, "\uFFFD"));
}

/**
 * A path with one segment for each text, without a slash at its start.
 *
 * @throws PathSegmentError
 */
export function joinPathSegments(texts: readonly string[]): string {
  const wrong = texts.find((text) => !isSafePathSegment(text));
  if (wrong !== undefined) throw new PathSegmentError(wrong);
  return texts.map(encodePathSegment).join("/");
}

/**
 * Tag for templates in which each value is one segment: urlPath`/services/${name}/state`.
 *
 * @throws PathSegmentError
 */
export function urlPath(fixed: TemplateStringsArray, ...texts: readonly string[]): string {
  return String.raw(fixed, ...texts.map((text) => joinPathSegments([text])));
}

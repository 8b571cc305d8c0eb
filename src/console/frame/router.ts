/** The console's router. Every view has a URL, so that users can share it as a link. */

import { batch, signal } from "@preact/signals";
import { isSafePathSegment, joinPathSegments } from "#base/url-path";

/** The console's base URL, with a trailing slash. A proxy may add any prefix to its path. */
const ROOT = new URL("./", import.meta.url);
/** The base URL of the admin API. */
export const ADMIN_API_BASE_URL = new URL("../", ROOT);

/** The history state of a view that was opened from another view of the console. */
const FROM_HERE = "from here";

/** The address of a view: its path segments and query parameters. */
export interface ViewAddress {
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

export const currentView = signal<ViewAddress>(read());

/**
 * Returns the link to a path in the console, with encoded segments. If a URL cannot hold a segment,
 * such as the key "..", the link leads to the parent list.
 */
export function linkTo(
  path: readonly string[],
  query: Readonly<Record<string, string | undefined>> = {},
): string {
  const end = path.findIndex((part) => !isSafePathSegment(part));
  const url = new URL(joinPathSegments(end < 0 ? path : path.slice(0, end)), ROOT);
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== "") url.searchParams.set(name, value);
  }
  return url.pathname + url.search;
}

/** Returns the link to the page of an object or workflow. */
export function linkToObject(of: {
  service: string;
  key: string | null;
  scope: string | null;
}): string {
  return linkTo(["objects", of.service, of.key ?? ""], { scope: of.scope ?? undefined });
}

/** Opens a view. With `replace`, it adds no entry to the browser's history. */
export function navigate(href: string, { replace = false } = {}): void {
  if (replace) history.replaceState(history.state, "", href);
  else history.pushState(FROM_HERE, "", href);
  batch(() => {
    currentView.value = read();
  });
  if (!replace) scrollTo(0, 0);
}

/**
 * Goes back to the previous view, with its filters and selection. Opens `otherwise` if the user did
 * not come from a view of the console.
 */
export function goBack(otherwise: string): void {
  if (history.state === null) navigate(otherwise);
  else history.back();
}

/** Updates the query parameters of the current view. An empty value removes its parameter. */
export function updateUrlQuery(
  changes: Readonly<Record<string, string | undefined>>,
  replace = true,
): void {
  const { path, query } = currentView.peek();
  navigate(linkTo(path, { ...Object.fromEntries(query), ...changes }), { replace });
}

/** Intercepts clicks on internal links, so that they navigate without reloading the console. */
export function interceptLinkClicks(): void {
  addEventListener("popstate", () => {
    currentView.value = read();
  });
  document.addEventListener("click", (event) => {
    const link = (event.target as Element).closest?.("a");
    if (link === null || link === undefined || link.target !== "" || link.download !== "") return;
    if (event.defaultPrevented || event.button !== 0) return;
    if (event.metaKey || event.ctrlKey || event.shiftKey || event.altKey) return;
    if (link.origin !== ROOT.origin || !link.pathname.startsWith(ROOT.pathname)) return;
    event.preventDefault();
    navigate(link.pathname + link.search);
  });
}

function read(): ViewAddress {
  const path = location.pathname.slice(ROOT.pathname.length).split("/").filter(Boolean);
  return { path: path.map(decode), query: new URLSearchParams(location.search) };
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

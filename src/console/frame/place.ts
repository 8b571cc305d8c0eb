/** Where the page is: every view is an address, so that it can be sent to a colleague. */

import { batch, signal } from "@preact/signals";
import { isSegment, joinSegments } from "#base/url-path";

/** Where the console is served, with a slash at the end: a proxy may put anything before it. */
const ROOT = new URL("./", import.meta.url);
/** Where the admin API is. */
export const API = new URL("../", ROOT);

/** Of views that were opened from another one. */
const FROM_HERE = "from here";

/** A view: the parts of its path, and what it shows there. */
export interface Place {
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

export const place = signal<Place>(read());

/**
 * What a path below the console is called in links. Parts are encoded. A name that no URL can
 * hold, such as the key "..", leads to the list that it is in.
 */
export function to(
  path: readonly string[],
  query: Readonly<Record<string, string | undefined>> = {},
): string {
  const end = path.findIndex((part) => !isSegment(part));
  const url = new URL(joinSegments(end < 0 ? path : path.slice(0, end)), ROOT);
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== "") url.searchParams.set(name, value);
  }
  return url.pathname + url.search;
}

/** The page of an object or workflow. */
export function toObject(of: {
  service: string;
  key: string | null;
  scope: string | null;
}): string {
  return to(["objects", of.service, of.key ?? ""], { scope: of.scope ?? undefined });
}

/** Opens a view; `replace` leaves no step for the way back. */
export function go(href: string, { replace = false } = {}): void {
  if (replace) history.replaceState(history.state, "", href);
  else history.pushState(FROM_HERE, "", href);
  batch(() => {
    place.value = read();
  });
  if (!replace) scrollTo(0, 0);
}

/** Goes back to where the view was opened from, with all that was chosen there. */
export function goBack(otherwise: string): void {
  if (history.state === null) go(otherwise);
  else history.back();
}

/** Changes what the current view shows; empty values leave the address. */
export function show(changes: Readonly<Record<string, string | undefined>>, replace = true): void {
  const { path, query } = place.peek();
  go(to(path, { ...Object.fromEntries(query), ...changes }), { replace });
}

/** Follows links inside of the console without loading it again. */
export function followLinks(): void {
  addEventListener("popstate", () => {
    place.value = read();
  });
  document.addEventListener("click", (event) => {
    const link = (event.target as Element).closest?.("a");
    if (link === null || link === undefined || link.target !== "" || link.download !== "") return;
    if (event.defaultPrevented || event.button !== 0) return;
    if (event.metaKey || event.ctrlKey || event.shiftKey || event.altKey) return;
    if (link.origin !== ROOT.origin || !link.pathname.startsWith(ROOT.pathname)) return;
    event.preventDefault();
    go(link.pathname + link.search);
  });
}

function read(): Place {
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

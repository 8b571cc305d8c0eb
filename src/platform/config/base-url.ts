import { settingCodec } from "./leaf.ts";
import { ValueError } from "./value-error.ts";

const BASE_URL = "a URL without password or query, such as https://streams.example.com";

/**
 * Returns a URL in the form to which a path can be appended: ASCII, and without a trailing slash.
 * Returns undefined unless the text is an HTTP URL without credentials, query or fragment.
 */
export function toBaseUrl(text: string): string | undefined {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) return undefined;
  if (url.username || url.password || url.search || url.hash) return undefined;
  return url.origin + url.pathname.replace(/\/+$/, "");
}

export const baseUrl = settingCodec(BASE_URL, (value): string => {
  const url = typeof value === "string" ? toBaseUrl(value) : undefined;
  if (url === undefined) throw new ValueError(BASE_URL, value);
  return url;
});

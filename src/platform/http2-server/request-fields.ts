/** Header fields of requests over HTTP/2: names in lower case, alternating with values. */

/** Normalises the fields to their HTTP/1.1 form: trims the values, and joins the cookies. */
export function normalizeHeaderFields(fields: readonly string[]): string[] {
  const tidy: string[] = [];
  let cookieAt = -1;
  for (let i = 0; i + 1 < fields.length; i += 2) {
    const name = fields[i] as string;
    const value = withoutSpaces(fields[i + 1] as string);
    if (name === "cookie" && cookieAt >= 0) {
      // Clients send each cookie in a separate field (RFC 9113, section 8.2.3).
      tidy[cookieAt] = `${tidy[cookieAt]}; ${value}`;
      continue;
    }
    tidy.push(name, value);
    if (name === "cookie") cookieAt = tidy.length - 1;
  }
  return tidy;
}

/** Trims spaces and tabs, which are not part of a value. */
function withoutSpaces(value: string): string {
  let start = 0;
  let end = value.length;
  while (start < end && isSpace(value.charCodeAt(start))) start += 1;
  while (end > start && isSpace(value.charCodeAt(end - 1))) end -= 1;
  return value.slice(start, end);
}

function isSpace(code: number): boolean {
  return code === 0x20 || code === 0x09;
}

/** True if the client waits for `100 Continue` before it sends the body. */
export function expectsContinue(headers: readonly string[]): boolean {
  for (let i = 0; i < headers.length; i += 2) {
    if (headers[i] === "expect") return headers[i + 1]?.toLowerCase() === "100-continue";
  }
  return false;
}

import { STATUS_CODES } from "node:http";
import type { IngressResponse } from "#platform/listener/server-exchange";

/** What the connection knows about a response. */
export interface ResponseFraming {
  readonly minorVersion: 0 | 1;
  readonly method: string;
  /** The connection ends after this response. */
  readonly close: boolean;
  /** Value of the `date` header. */
  readonly date: string;
  /** Undefined if the length shows only at the end. */
  readonly bodyLength: number | undefined;
}

const statusLines = new Map<number, string>();

/** Head of a response as Latin-1 text, with the empty line at its end. */
export function encodeResponseHead(
  { status, headers }: Pick<IngressResponse, "status" | "headers">,
  framing: ResponseFraming,
): string {
  let text = framing.minorVersion === 1 ? statusLine(status) : oldStatusLine(status);
  for (let i = 0; i + 1 < headers.length; i += 2) {
    text += `${headers[i]}: ${headers[i + 1]}\r\n`;
  }
  if (framing.close) text += "connection: close\r\n";
  else if (framing.minorVersion === 0) text += "connection: keep-alive\r\n";
  // RFC 9110: these two statuses never have a body, and a length would announce one.
  if (status !== 204 && status !== 304) {
    if (framing.bodyLength !== undefined) text += `content-length: ${framing.bodyLength}\r\n`;
    else if (framing.minorVersion === 1) text += "transfer-encoding: chunked\r\n";
  }
  return `${text}date: ${framing.date}\r\n\r\n`;
}

/** True if a body follows the head, where there is one. */
export function mayHaveBody(status: number, method: string): boolean {
  return method !== "HEAD" && status !== 204 && status !== 304;
}

/** At most 1,000 lines: statuses have three digits. */
function statusLine(status: number): string {
  const known = statusLines.get(status);
  if (known !== undefined) return known;
  const line = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ""}\r\n`;
  statusLines.set(status, line);
  return line;
}

function oldStatusLine(status: number): string {
  return `HTTP/1.0 ${status} ${STATUS_CODES[status] ?? ""}\r\n`;
}

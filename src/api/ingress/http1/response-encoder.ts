import { STATUS_CODES } from "node:http";
import type { ByteWriter } from "#base/byte-writer";
import type { IngressResponse } from "#platform/listener/server-exchange";

/**
 * The data that the connection adds to a response head, apart from the route's status and headers.
 */
export interface ResponseFraming {
  readonly minorVersion: 0 | 1;
  readonly method: string;
  /** The connection ends after this response. */
  readonly close: boolean;
  /** Value of the `date` header. */
  readonly date: string;
  /** Undefined for a streamed response, whose length is not known in advance. */
  readonly bodyLength: number | undefined;
}

const statusLines = new Map<number, string>();

/** Writes the head of a response, with the empty line at its end. */
export function writeResponseHead(
  writer: ByteWriter,
  { status, headers }: Pick<IngressResponse, "status" | "headers">,
  framing: ResponseFraming,
): void {
  writer.writeLatin1(framing.minorVersion === 1 ? statusLine(status) : oldStatusLine(status));
  for (let i = 0; i + 1 < headers.length; i += 2) {
    writeField(writer, headers[i] as string, headers[i + 1] as string);
  }
  if (framing.close) writeField(writer, "connection", "close");
  else if (framing.minorVersion === 0) writeField(writer, "connection", "keep-alive");
  // Send no length header with 204 or 304, since these statuses never have a body (RFC 9110).
  if (status !== 204 && status !== 304) {
    const { bodyLength } = framing;
    if (bodyLength !== undefined) writeField(writer, "content-length", `${bodyLength}`);
    else if (framing.minorVersion === 1) writeField(writer, "transfer-encoding", "chunked");
  }
  writeField(writer, "date", framing.date);
  writer.writeLatin1("\r\n");
}

function writeField(writer: ByteWriter, name: string, value: string): void {
  writer.writeLatin1(name);
  writer.writeLatin1(": ");
  writer.writeLatin1(value);
  writer.writeLatin1("\r\n");
}

/** False if the status or the request method forbids a response body. */
export function mayHaveBody(status: number, method: string): boolean {
  return method !== "HEAD" && status !== 204 && status !== 304;
}

/**
 * Returns the cached status line. Statuses have three digits, so the cache has at most 1,000
 * entries.
 */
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

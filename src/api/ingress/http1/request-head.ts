/**
 * Parses the head of an HTTP/1 request (RFC 9112).
 *
 * Strict where intermediaries disagree, since disagreement is how requests are smuggled: bare CR or
 * LF, folded headers, space before a colon, repeated or malformed Content-Length, Content-Length
 * with Transfer-Encoding, and any transfer coding but one `chunked` are refused.
 */
import { pathAndQueryOf } from "#platform/listener/origin-form";
import { FramingError, malformedRequestError } from "./framing-error.ts";

/** Maximum number of headers in a request. A request with more is refused with 431. */
export const HEADERS_COUNT_MAX = 100;
/** Longest request target; longer ones are refused with 414. */
const TARGET_BYTES_MAX = 65_534;
/** Maximum number of digits in Content-Length, so that it is a safe integer. */
const LENGTH_DIGITS_MAX = 15;
/** The longest head whose parsed header lines a connection caches for its next request. */
const KEPT_BYTES_MAX = 2_048;

export interface RequestHead {
  readonly method: string;
  /** Path and query, `*`, or empty for CONNECT; one character per byte. */
  readonly target: string;
  /** Names in lower case, alternating with values; one character per byte. */
  readonly headers: readonly string[];
  readonly minorVersion: 0 | 1;
  /** Undefined if there is no Content-Length. */
  readonly contentLength: number | undefined;
  readonly chunked: boolean;
  /** The client can use the connection for another request. */
  readonly keepAlive: boolean;
  readonly expectsContinue: boolean;
}

/** The header lines of a request, as text and parsed. */
interface HeaderLines {
  readonly text: string;
  readonly headers: readonly string[];
  readonly framing: Readonly<Framing>;
}

/**
 * A connection's cache of its last header lines. Most clients send the same lines with every
 * request.
 */
export interface HeaderLinesCache {
  lines: HeaderLines | undefined;
}

/**
 * The values of the headers that control body framing and the connection, collected during parsing.
 */
interface Framing {
  contentLength: number | undefined;
  chunked: boolean;
  close: boolean;
  keepAlive: boolean;
  expectsContinue: boolean;
  hostCount: number;
}

const TOKEN = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;
/**
 * Matches a host name or address, which may be empty, and an optional port (RFC 3986, section 3.2).
 */
const HOST = /^(?:\[[0-9A-Za-z:.%\-_~]+\]|[0-9A-Za-z\-._~!$&'()*+,;=%]*)(?::[0-9]*)?$/;
const DIGITS = /^[0-9]+$/;
const CR = 0x0d;
const LF = 0x0a;
const TAB = 0x09;
const SPACE = 0x20;
const DELETE = 0x7f;

/**
 * Parses the bytes from the request line up to the CRLF of the last header line.
 *
 * @param buffer holds the head in `[start, end)`, without the empty line that ends it
 * @throws FramingError
 */
export function parseRequestHead(
  buffer: Buffer,
  start: number,
  end: number,
  last: HeaderLinesCache,
): RequestHead {
  if (!isClean(buffer, start, end)) throw malformedRequestError("Control character in the head");
  const text = buffer.toString("latin1", start, end);
  const lineEnd = text.indexOf("\r\n");
  const { method, target, minorVersion } = parseRequestLine(
    lineEnd < 0 ? text : text.slice(0, lineEnd),
  );
  const rest = lineEnd < 0 ? "" : text.slice(lineEnd + 2);
  const lines = last.lines?.text === rest ? last.lines : parseHeaderLines(rest);
  last.lines = text.length <= KEPT_BYTES_MAX ? lines : undefined;
  const { headers, framing } = lines;
  const { contentLength, chunked } = framing;
  if (chunked && (contentLength !== undefined || minorVersion === 0)) {
    throw malformedRequestError("Transfer-Encoding with Content-Length, or in HTTP/1.0");
  }
  return {
    method,
    target,
    headers,
    minorVersion,
    contentLength,
    chunked,
    keepAlive: !framing.close && (minorVersion === 1 || framing.keepAlive),
    expectsContinue: framing.expectsContinue && minorVersion === 1,
  };
}

/** True if there is no control character but TAB, and CR and LF only as pairs. */
function isClean(buffer: Buffer, start: number, end: number): boolean {
  for (let i = start; i < end; i++) {
    const byte = buffer[i] as number;
    if (byte >= SPACE) {
      if (byte === DELETE) return false;
    } else if (byte === CR) {
      // A CR must be followed by an LF before `end`. The range excludes the last line's CRLF, so a
      // CR at its end is a bare CR.
      i += 1;
      if (i >= end || buffer[i] !== LF) return false;
    } else if (byte !== TAB) {
      return false;
    }
  }
  return true;
}

function parseRequestLine(line: string): Pick<RequestHead, "method" | "target" | "minorVersion"> {
  const methodEnd = line.indexOf(" ");
  const targetEnd = line.indexOf(" ", methodEnd + 1);
  if (methodEnd <= 0 || targetEnd < 0) throw malformedRequestError("Malformed request line");
  const method = line.slice(0, methodEnd);
  if (method !== "POST" && method !== "GET" && !TOKEN.test(method)) {
    throw malformedRequestError("Malformed method");
  }
  if (targetEnd - methodEnd - 1 > TARGET_BYTES_MAX) {
    throw new FramingError("TARGET_TOO_LONG", "Request target is too long");
  }
  const target = pathAndQueryOf(method, line.slice(methodEnd + 1, targetEnd));
  if (target === undefined || target.includes("\t"))
    throw malformedRequestError("Malformed request target");
  const version = line.slice(targetEnd + 1);
  if (version === "HTTP/1.1") return { method, target, minorVersion: 1 };
  if (version === "HTTP/1.0") return { method, target, minorVersion: 0 };
  throw malformedRequestError("Unsupported version");
}

function parseHeaderLines(text: string): HeaderLines {
  const framing: Framing = {
    contentLength: undefined,
    chunked: false,
    close: false,
    keepAlive: false,
    expectsContinue: false,
    hostCount: 0,
  };
  const headers: string[] = [];
  const length = text.length;
  let lineStart = 0;
  while (lineStart < length) {
    let lineEnd = text.indexOf("\r\n", lineStart);
    if (lineEnd < 0) lineEnd = length;
    const colon = text.indexOf(":", lineStart);
    if (colon < 0 || colon >= lineEnd) throw malformedRequestError("Header line without a colon");
    const name = headerName(text.slice(lineStart, colon));
    const value = trimmedSlice(text, colon + 1, lineEnd);
    if (headers.length >= 2 * HEADERS_COUNT_MAX)
      throw new FramingError("HEADERS_TOO_LARGE", "Too many headers");
    headers.push(name, value);
    noteFraming(framing, name, value);
    lineStart = lineEnd + 2;
  }
  return { text, headers, framing };
}

const NAMES_MAX = 512;
const NAME_LENGTH_MAX = 64;
/**
 * Maps header names as sent to their lower-case form. This saves validating and converting common
 * names.
 */
const knownNames = new Map<string, string>();

function headerName(text: string): string {
  const known = knownNames.get(text);
  if (known !== undefined) return known;
  if (!TOKEN.test(text)) throw malformedRequestError("Malformed header name");
  const name = text.toLowerCase();
  if (text.length <= NAME_LENGTH_MAX && knownNames.size < NAMES_MAX) {
    // Cache a copy of the name: `text` is a slice that would keep the whole request head in memory.
    knownNames.set(Buffer.from(text, "latin1").toString("latin1"), name);
  }
  return name;
}

function trimmedSlice(text: string, start: number, end: number): string {
  let first = start;
  while (first < end && isBlank(text.charCodeAt(first))) first += 1;
  let last = end;
  while (last > first && isBlank(text.charCodeAt(last - 1))) last -= 1;
  return text.slice(first, last);
}

function isBlank(code: number): boolean {
  return code === SPACE || code === TAB;
}

function noteFraming(framing: Framing, name: string, value: string): void {
  switch (name) {
    case "content-length":
      if (framing.contentLength !== undefined) {
        throw malformedRequestError("Repeated Content-Length");
      }
      if (value.length > LENGTH_DIGITS_MAX || !DIGITS.test(value)) {
        throw malformedRequestError("Malformed Content-Length");
      }
      framing.contentLength = Number(value);
      return;
    case "transfer-encoding":
      if (framing.chunked) throw malformedRequestError("Repeated Transfer-Encoding");
      if (value.toLowerCase() !== "chunked") {
        throw new FramingError("NOT_SUPPORTED", "Unsupported transfer coding");
      }
      framing.chunked = true;
      return;
    case "connection":
      noteConnection(framing, value.toLowerCase());
      return;
    case "expect":
      framing.expectsContinue ||= value.toLowerCase() === "100-continue";
      return;
    case "host":
      // A missing Host is accepted: by default, HAProxy's health checks send HTTP/1.1 without it.
      framing.hostCount += 1;
      if (framing.hostCount > 1) throw malformedRequestError("Repeated Host");
      if (!HOST.test(value)) throw malformedRequestError("Malformed Host");
  }
}

function noteConnection(framing: Framing, value: string): void {
  if (value === "keep-alive") {
    framing.keepAlive = true;
    return;
  }
  for (const option of value.split(",")) {
    const trimmed = option.trim();
    framing.close ||= trimmed === "close";
    framing.keepAlive ||= trimmed === "keep-alive";
  }
}

/** Decodes and validates HTTP/2 request heads (RFC 9113, sections 8.2 and 8.3). */

import {
  HeadDecoder,
  HTTP1_CONNECTION_FIELDS,
  INVALID_FIELD_VALUE,
  VALID_FIELD_NAME,
} from "#http2/head-decoder";
import { normalizeHeaderFields } from "./request-fields.ts";

/**
 * A decoded header block: the head of a request, or trailers. Requests with equal blocks share one
 * object.
 */
export interface RequestHead {
  /** Empty for trailers. */
  readonly method: string;
  readonly target: string;
  readonly scheme: string;
  readonly authority: string | undefined;
  /** Names in lower case, alternating with values. */
  readonly headers: readonly string[];
  readonly contentLength: number | undefined;
  /** True if the block exceeds the size limit. Its fields are then omitted. */
  readonly isTooLarge: boolean;
  /**
   * The reason why the block is malformed, which resets the stream. It is undefined for a valid
   * block.
   */
  readonly fault: string | undefined;
}

const VALID_LENGTH = /^[0-9]{1,15}$/;
const VALID_METHOD = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;
const VALID_TARGET = /^[\x21-\x7e\x80-\xff]+$/;
const CONNECT = "CONNECT";

/** Creates the header decoder for one connection. */
export function requestHeadDecoder(headerListBytesMax: number): HeadDecoder<RequestHead> {
  return new HeadDecoder({ headerListBytesMax, toHead });
}

function toHead(pairs: readonly string[] | undefined): RequestHead {
  if (pairs === undefined) return { ...EMPTY, isTooLarge: true };
  const pseudo: PseudoFields = { method: "", path: "", scheme: "", authority: undefined };
  const start = readPseudoFields(pairs, pseudo);
  if (typeof start === "string") return { ...EMPTY, fault: start };
  const headers = normalizeHeaderFields(pairs.slice(start));
  const fault = faultOf(headers) ?? (start === 0 ? undefined : requestFault(pseudo));
  if (fault !== undefined) return { ...EMPTY, fault };
  const length = lengthOf(headers);
  if (typeof length === "string") return { ...EMPTY, fault: length };
  const { method, path: target, scheme, authority } = pseudo;
  return { ...EMPTY, method, target, scheme, authority, headers, contentLength: length };
}

const EMPTY: RequestHead = {
  method: "",
  target: "",
  scheme: "",
  authority: undefined,
  headers: [],
  contentLength: undefined,
  isTooLarge: false,
  fault: undefined,
};

interface PseudoFields {
  method: string;
  path: string;
  scheme: string;
  authority: string | undefined;
}

/**
 * Reads the pseudo-header fields. Returns the index of the first regular field, or an error
 * message.
 */
function readPseudoFields(pairs: readonly string[], pseudo: PseudoFields): number | string {
  let index = 0;
  for (; pairs[index]?.startsWith(":") === true; index += 2) {
    const name = (pairs[index] as string).slice(1);
    const isKnown =
      name === "method" || name === "path" || name === "scheme" || name === "authority";
    if (!isKnown) return `Pseudo header field ":${name}" is unknown`;
    if (pseudo[name] !== "" && pseudo[name] !== undefined) return `":${name}" is repeated`;
    pseudo[name] = pairs[index + 1] as string;
  }
  return index;
}

function requestFault({ method, path, scheme }: PseudoFields): string | undefined {
  if (!VALID_METHOD.test(method)) return "Request has no valid method";
  if (method === CONNECT) return path === "" ? undefined : "CONNECT has a path";
  if (scheme === "") return "Request has no scheme";
  return VALID_TARGET.test(path) ? undefined : "Request has no valid path";
}

function faultOf(headers: readonly string[]): string | undefined {
  for (let i = 0; i + 1 < headers.length; i += 2) {
    const name = headers[i] as string;
    const value = headers[i + 1] as string;
    const isMisplaced =
      HTTP1_CONNECTION_FIELDS.has(name) || (name === "te" && value !== "trailers");
    if (isMisplaced || !VALID_FIELD_NAME.test(name) || INVALID_FIELD_VALUE.test(value)) {
      return `Header "${name}" is not allowed`;
    }
  }
  return undefined;
}

/** Returns the Content-Length, if any, or an error message if it is invalid. */
function lengthOf(headers: readonly string[]): number | string | undefined {
  let length: string | undefined;
  for (let i = 0; i + 1 < headers.length; i += 2) {
    if (headers[i] !== "content-length") continue;
    const value = headers[i + 1] as string;
    if (!VALID_LENGTH.test(value)) return `Content length "${value}" is no number`;
    if (length !== undefined && length !== value) return "Two content lengths differ";
    length = value;
  }
  return length === undefined ? undefined : Number(length);
}

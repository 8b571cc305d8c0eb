/** Decodes and validates HTTP/2 response heads. */
import {
  HeadDecoder,
  HTTP1_CONNECTION_FIELDS,
  INVALID_FIELD_VALUE,
  VALID_FIELD_NAME,
} from "#http2/head-decoder";
import type { ResponseHeaders } from "../transport.ts";

/** A decoded header block: the head of a response, an interim head, or trailers. */
export interface ResponseHead {
  /** The HTTP status, or 0 for trailers and malformed blocks. */
  readonly status: number;
  readonly headers: ResponseHeaders;
  /** The value of `content-length`, or -1 if the header is absent. */
  readonly contentLength: number;
  /**
   * The reason why the block is malformed, which is a stream error (RFC 9113, 8.1.1). Undefined if
   * it is valid.
   */
  readonly fault: string | undefined;
}

const VALID_STATUS = /^[1-9][0-9]{2}$/;
const VALID_LENGTH = /^[0-9]{1,15}$/;

export function responseHeadDecoder(headerListBytesMax: number): HeadDecoder<ResponseHead> {
  return new HeadDecoder({ headerListBytesMax, toHead });
}

function faulty(fault: string): ResponseHead {
  return { status: 0, headers: new Map(), contentLength: -1, fault };
}

function toHead(pairs: readonly string[] | undefined): ResponseHead {
  if (pairs === undefined) return faulty("Response head is too large");
  const headers = new Map<string, string>();
  let status = 0;
  for (let i = 0; i < pairs.length; i += 2) {
    const name = pairs[i] ?? "";
    const value = pairs[i + 1] ?? "";
    if (name.startsWith(":")) {
      if (name !== ":status" || status !== 0 || headers.size > 0 || !VALID_STATUS.test(value)) {
        return faulty(`Response has a misplaced or invalid pseudo header field "${name}"`);
      }
      status = Number(value);
      continue;
    }
    if (
      !VALID_FIELD_NAME.test(name) ||
      HTTP1_CONNECTION_FIELDS.has(name) ||
      INVALID_FIELD_VALUE.test(value)
    ) {
      return faulty(`Response header "${name}" is not allowed`);
    }
    const earlier = headers.get(name);
    headers.set(name, earlier === undefined ? value : `${earlier}, ${value}`);
  }
  const declared = headers.get("content-length");
  if (declared !== undefined && !VALID_LENGTH.test(declared)) {
    return faulty(`Response has the invalid content length "${declared}"`);
  }
  return {
    status,
    headers,
    contentLength: declared === undefined ? -1 : Number(declared),
    fault: undefined,
  };
}

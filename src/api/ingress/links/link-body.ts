/** Reads the body of a callback to a link, which may be compressed. */
import { isUtf8 } from "node:buffer";
import { gunzipSync, inflateSync } from "node:zlib";
import { isJson } from "#base/json-text";
import type { ServerExchange } from "#platform/listener/server-exchange";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError } from "#runtime/submit/ingress-error";
import type { LinkGrant } from "#security/signing/grant";
import { readBoundedBody } from "../http/ingress-request.ts";

/**
 * Decompression functions by Content-Encoding. They can be synchronous, because they stop at the
 * link's size limit of at most 1 MiB.
 */
const UNPACKERS = new Map([
  ["gzip", gunzipSync],
  ["x-gzip", gunzipSync],
  ["deflate", inflateSync],
]);
/**
 * Extra bytes allowed for a compressed body, since compression makes short or random bodies longer.
 */
const PACKING_BYTES_MAX = 1024;

/**
 * Reads and decompresses the body of a request to a signed link.
 *
 * @throws IngressError as a rejection, if the body is too large or not in the link's format
 */
export async function readLinkBody(
  exchange: ServerExchange,
  { body, bytesMax = 0 }: LinkGrant,
): Promise<Uint8Array> {
  const content = await readUnpacked(exchange, bytesMax);
  // Refuse invalid JSON here, because a handler that cannot parse the value would fail in every
  // attempt.
  if (body === "json" && !(isUtf8(content) && isJson(Buffer.from(content).toString()))) {
    throw new IngressError("INVALID_ARGUMENT", "This link takes a body of JSON");
  }
  return content;
}

async function readUnpacked(exchange: ServerExchange, bytesMax: number): Promise<Uint8Array> {
  const problem = `This link takes at most ${bytesMax} bytes`;
  const encoding = findHeader(exchange.headers, "content-encoding")?.trim().toLowerCase();
  if (!encoding || encoding === "identity") return readBoundedBody(exchange, bytesMax, problem);
  const unpack = UNPACKERS.get(encoding);
  if (unpack === undefined) {
    const text = "This link takes the content-encoding gzip or deflate, or none";
    throw new IngressError("UNSUPPORTED_MEDIA_TYPE", text, ["accept-encoding", "gzip, deflate"]);
  }
  const packed = await readBoundedBody(exchange, bytesMax + PACKING_BYTES_MAX, problem);
  try {
    return unpack(packed, { maxOutputLength: bytesMax });
  } catch (error) {
    const isTooLarge = (error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE";
    if (isTooLarge) throw new IngressError("PAYLOAD_TOO_LARGE", problem);
    throw new IngressError("INVALID_ARGUMENT", `The body is not valid ${encoding}`);
  }
}
